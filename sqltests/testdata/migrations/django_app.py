"""Django applies migrations: python3 django_app.py URL COUNT BROKEN. See migrations_test.go."""

import sys
import urllib.parse

import django
from django.conf import settings
from django.db import connection, migrations, models
from django.db.migrations.executor import MigrationExecutor

url, count, broken = (urllib.parse.urlparse(sys.argv[1]), int(sys.argv[2]), sys.argv[3] == "true")
database = {"NAME": url.path[1:], "USER": url.username, "HOST": url.hostname, "PORT": url.port}
settings.configure(USE_TZ=True, DATABASES={"default": {"ENGINE": "django.db.backends.postgresql", **database}})
django.setup()


def key() -> tuple[str, models.Field]:
    return "id", models.BigAutoField(primary_key=True)


class Create(migrations.Migration):
    operations = (
        migrations.CreateModel(
            "Account",
            [key(), ("name", models.CharField(max_length=20, null=True)), ("fax", models.TextField(null=True))],
        ),
        migrations.CreateModel("Scrap", [key()]),
        migrations.RunSQL("INSERT INTO shop_account (name) VALUES ('anna'), ('ben')"),
    )


class Change(migrations.Migration):
    operations = (
        migrations.CreateModel("Payment", [key(), ("amount", models.PositiveIntegerField(db_index=True))]),
        migrations.AddField("Account", "region", models.CharField(max_length=10, default="eu")),
        migrations.RemoveField("Account", "fax"),
        migrations.RenameField("Account", "name", "login"),
        migrations.AlterField("Account", "login", models.CharField(max_length=40, unique=True)),
        migrations.DeleteModel("Scrap"),
        migrations.RunSQL("SELECT 1 / 0" if broken else "SELECT 1"),
    )


executor = MigrationExecutor(connection)
graph = executor.loader.graph
first, second = ("shop", "0001"), ("shop", "0002")
graph.add_node(first, Create("0001", "shop"))
graph.add_node(second, Change("0002", "shop"))
graph.add_dependency(None, second, first)
executor.migrate([(first, second)[count - 1]])
