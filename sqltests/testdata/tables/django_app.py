"""Django migrates and saves a model: python3 django_app.py URL EMPTY_DIRECTORY. Exits with a traceback on surprise."""

import io
import pathlib
import sys
import urllib.parse

import django
from django.conf import settings
from django.core.management import call_command
from django.db import IntegrityError, models, transaction

url = urllib.parse.urlparse(sys.argv[1])
package = pathlib.Path(sys.argv[2], "audit")  # which receives the migrations
package.mkdir()
(package / "__init__.py").touch()
(package / "models.py").touch()
sys.path.append(sys.argv[2])

database = {"NAME": url.path[1:], "USER": url.username, "HOST": url.hostname, "PORT": url.port}
settings.configure(
    USE_TZ=True,
    INSTALLED_APPS=["audit"],
    DEFAULT_AUTO_FIELD="django.db.models.BigAutoField",
    DATABASES={"default": {"ENGINE": "django.db.backends.postgresql", **database}},
)
django.setup()


class Event(models.Model):
    kind = models.CharField(max_length=40, db_index=True)
    at = models.DateTimeField(auto_now_add=True)
    size = models.PositiveIntegerField(default=0)
    address = models.GenericIPAddressField(null=True)
    details = models.JSONField(default=dict)

    class Meta:
        app_label = "audit"
        indexes = (models.Index(fields=["kind", "-at"]),)


def migrate() -> None:
    call_command("makemigrations", "audit")
    call_command("migrate")


migrate()
first = Event(kind="login", address="2001:db8::1", details={"user": "anna"})
first.save()
with transaction.atomic():
    more = Event.objects.bulk_create(Event(kind="read", size=n) for n in range(3))
assert [event.pk for event in [first, *more]] == [1, 2, 3, 4]
assert Event.objects.get(address="2001:db8::1", details__user="anna", kind__startswith="log") == first
try:
    Event(kind="wrong", size=-1).save()
    raise AssertionError("the check was ignored")
except IntegrityError:
    pass

# The program's next version has another field.
Event.add_to_class("region", models.CharField(max_length=10, default="eu"))
migrate()
Event(kind="logout", region="us").save()
assert list(Event.objects.order_by("pk").values_list("region", flat=True)) == ["eu"] * 4 + ["us"]

out = io.StringIO()
call_command("inspectdb", "audit_event", stdout=out)
assert "id = models.BigAutoField(primary_key=True)" in out.getvalue(), out.getvalue()
assert "entry_id" not in out.getvalue(), out.getvalue()
