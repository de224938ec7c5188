"""Ten migrations by Django: python3 django_app.py URL COUNT. See later_migrations_test.go."""

import sys
import urllib.parse

import django
from django.conf import settings
from django.core.management import call_command
from django.db import connection, models
from django.db import migrations as m
from django.db.migrations.executor import MigrationExecutor
from django.utils import timezone

url, count = urllib.parse.urlparse(sys.argv[1]), int(sys.argv[2])
database = {"NAME": url.path[1:], "USER": url.username, "HOST": url.hostname, "PORT": url.port}
settings.configure(USE_TZ=True, DATABASES={"default": {"ENGINE": "django.db.backends.postgresql", **database}})
django.setup()


def key() -> tuple[str, models.Field]:
    return "id", models.BigAutoField(primary_key=True)


# Each step has the operations of a migration, and the model and the row that the application then inserts.
STEPS: list[tuple[list[m.operations.base.Operation], str, dict[str, object]]] = [
    (
        [
            m.CreateModel(
                "Visit",
                [
                    key(),
                    ("page", models.CharField(max_length=50, db_index=True)),
                    ("ref", models.IntegerField(null=True)),
                    ("token", models.CharField(max_length=20, null=True, unique=True)),
                ],
            )
        ],
        "Visit",
        {"page": "/", "ref": 7, "token": "a"},
    ),
    (
        [
            m.AddField("Visit", "seen_at", models.DateTimeField(default=timezone.now)),
            m.AddField("Visit", "seconds", models.PositiveIntegerField(default=0)),
        ],
        "Visit",
        {"page": "/shop", "ref": 8, "seconds": 3},
    ),
    ([m.RenameField("Visit", "page", "path")], "Visit", {"path": "/cart", "token": "b"}),
    (
        [m.RemoveField("Visit", "ref"), m.AddField("Visit", "ref", models.CharField(max_length=20, default=""))],
        "Visit",
        {"path": "/pay", "ref": "mail"},
    ),
    ([m.RenameModel("Visit", "View")], "View", {"path": "/done"}),
    (
        [
            m.AddIndex("View", models.Index(fields=["path", "-seen_at"], name="latest_views")),
            m.AddConstraint("View", models.CheckConstraint(check=models.Q(seconds__lt=100), name="is_short")),
            m.AlterUniqueTogether("View", {("path", "ref")}),
        ],
        "View",
        {"path": "/", "ref": "ad"},
    ),
    (
        [
            m.AlterField("View", "ref", models.TextField(null=True)),
            m.AlterField("View", "seconds", models.BigIntegerField(default=0)),
            m.AlterField("View", "path", models.CharField(max_length=200)),
        ],
        "View",
        {"path": "/search"},
    ),
    (
        [m.CreateModel("Visit", [key(), ("url", models.URLField(unique=True))])],
        "Visit",
        {"url": "https://example.com"},
    ),
    (
        [
            m.RemoveField("View", "token"),
            m.AlterUniqueTogether("View", set()),
            m.RemoveConstraint("View", "is_short"),
        ],
        "View",
        {"path": "/", "ref": "ad", "seconds": 500},
    ),
    (
        [
            m.RenameField("View", "ref", "token"),
            m.AddField("View", "ref", models.JSONField(default=dict)),
            m.AlterModelTable("View", "page_views"),
        ],
        "View",
        {"path": "/last", "token": "c", "ref": {"a": 1}},
    ),
]

executor = MigrationExecutor(connection)
graph = executor.loader.graph
for number, (operations, model, row) in enumerate(STEPS[:count], 1):
    node = ("shop", f"{number:04}")
    migration = m.Migration(node[1], "shop")
    migration.operations = operations
    graph.add_node(node, migration)
    if number > 1:
        graph.add_dependency(None, node, ("shop", f"{number - 1:04}"))
    executor.loader.applied_migrations = executor.recorder.applied_migrations()
    if node not in executor.loader.applied_migrations:
        apps = executor.migrate([node]).apps
        apps.get_model("shop", model).objects.create(**row).refresh_from_db()
        print(f"applied migration {number}")
call_command("inspectdb")
