"""What a user does. Each request opens a new connection, as in production."""
from django.contrib.auth.models import User
from django.db import connection
from django.test import Client


def visit(name):
    def request(method, url, data=None):
        if not connection.in_atomic_block:
            connection.close()
        return method(url, data)

    user = User.objects.create_superuser(name, password="secret")
    client = Client()
    login = {"username": name, "password": "secret"}
    assert request(client.post, "/login", login).status_code == 302
    created = request(client.post, "/posts", {"title": name})
    assert created.url.startswith("/posts/"), "the login was lost"
    assert request(client.get, created.url).content == name.encode()

    form = "/admin/blog/post/" + created.url.split("/")[-1] + "/change/"
    assert name.encode() in request(client.get, form).content
    change = {"author": user.id, "title": "changed"}
    assert request(client.post, form, change).status_code == 302
    assert request(client.get, created.url).content == b"changed"
