from django.db import migrations, models


class Migration(migrations.Migration):
    dependencies = [("auth", "0012_alter_user_first_name_max_length")]
    operations = [migrations.CreateModel("Post", [
        ("id", models.AutoField(primary_key=True)),
        ("title", models.CharField(max_length=100)),
        ("author", models.ForeignKey("auth.User", on_delete=models.CASCADE)),
    ])]
