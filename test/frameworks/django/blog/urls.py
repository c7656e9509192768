from django.contrib import admin
from django.contrib.auth.decorators import login_required
from django.contrib.auth.views import LoginView
from django.http import HttpResponse
from django.shortcuts import get_object_or_404, redirect
from django.urls import path

from blog.models import Post

admin.site.register(Post)


@login_required
def create(request):
    post = Post.objects.create(author=request.user,
                               title=request.POST["title"])
    return redirect(f"/posts/{post.id}")


@login_required
def show(request, number):
    return HttpResponse(get_object_or_404(Post, id=number).title)


urlpatterns = [
    path("admin/", admin.site.urls),
    path("login", LoginView.as_view()),
    path("posts", create),
    path("posts/<int:number>", show),
]
