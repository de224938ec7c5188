"""Django and psycopg2: python3 django_app.py HOST PORT. Exits with a traceback on surprise."""

import io
import sys
import unittest
import uuid

import django
from django.conf import settings
from django.core.management import call_command
from django.db import connection, models, transaction
from django.db.utils import DataError, IntegrityError, NotSupportedError
from django.test import TestCase

settings.configure(USE_TZ=True, DATABASES={"default": {
    "ENGINE": "django.db.backends.postgresql", "NAME": "walle", "USER": "app", "HOST": sys.argv[1], "PORT": sys.argv[2]}})
django.setup()

with connection.cursor() as cursor:
    cursor.execute("CREATE STREAM django")
    cursor.execute("CLAIM STREAM django")

# manage.py inspectdb writes the model, which is used as it stands.
out = io.StringIO()
call_command("inspectdb", "django", stdout=out)
written = out.getvalue()
assert "entry_id = models.BigAutoField(primary_key=True)" in written, written
assert "unable to" not in written.lower(), written
module = {"__name__": "walle_app.models"}
exec(written.replace("    class Meta:\n", "    class Meta:\n        app_label = 'walle_app'\n"), module)
Entry = module["Django"]

with connection.cursor() as cursor:
    i = connection.introspection
    assert "django" in [t.name for t in i.get_table_list(cursor)]
    keys = i.get_constraints(cursor, "django")
    assert keys["django_pkey"]["primary_key"] and keys["django_pkey"]["columns"] == ["entry_id"], keys
    assert not i.get_relations(cursor, "django") and not i.get_sequences(cursor, "django")
call_command("check", database=["default"])

with transaction.atomic(), connection.cursor() as cursor:
    for n in range(1, 31):
        cursor.execute("INSERT INTO django (data) VALUES (%s)", [b"entry %d" % n])
    try:
        with transaction.atomic():
            cursor.execute("INSERT INTO django (data) VALUES ('dropped')")
            raise KeyError
    except KeyError:
        pass
assert Entry.objects.count() == 30
assert bytes(Entry.objects.get(pk=7).data) == b"entry 7"
assert list(Entry.objects.filter(entry_id__gte=29).order_by("-entry_id").values_list("entry_id", flat=True)) == [30, 29]
assert [e.entry_id for e in Entry.objects.order_by("entry_id").iterator(chunk_size=7)] == list(range(1, 31))
assert Entry.objects.aggregate(models.Max("entry_id"), models.Count("term", distinct=True)) == {"entry_id__max": 30, "term__count": 1}
assert Entry.objects.filter(appended_at__year__gte=2000, entry_id__in=[1, 2, 99]).count() == 2
for error, call in ((NotSupportedError, Entry.objects.filter(pk=1).delete), (DataError, lambda: Entry.objects.extra(select={"x": "1 / (entry_id - 1)"}).get(pk=1))):
    try:
        call()
    except error:
        continue
    raise AssertionError(f"succeeded, expected {error}")


class NewEntry(models.Model):
    """The columns that an appender may give."""

    entry_id = models.BigAutoField(primary_key=True)
    data = models.BinaryField()

    class Meta:
        app_label, db_table, managed = "walle_app", "django", False


class EntryTest(TestCase):
    """Each test is a transaction, which Django rolls back after SET CONSTRAINTS ALL IMMEDIATE."""

    def test_append(self):
        self.assertEqual(NewEntry.objects.create(data=b"in a test").pk, 31)
        self.assertEqual(bytes(Entry.objects.get(pk=31).data), b"in a test")

    test_append_again = test_append


result = unittest.TextTestRunner().run(unittest.defaultTestLoader.loadTestsFromTestCase(EntryTest))
assert result.wasSuccessful() and result.testsRun == 2 and Entry.objects.count() == 30

# A stream with columns.
with connection.cursor() as cursor:
    cursor.execute("CREATE STREAM django_orders (customer varchar(20) NOT NULL, amount numeric(10,2), doc jsonb)")
    cursor.execute("CLAIM STREAM django_orders")
    cursor.execute("INSERT INTO django_orders VALUES (%s, %s, %s)", ["anna", 1.5, '{"items": 3}'])
out = io.StringIO()
call_command("inspectdb", "django_orders", stdout=out)
written = out.getvalue()
for field in ("CharField(max_length=20)", "DecimalField(max_digits=10, decimal_places=2, blank=True, null=True)", "JSONField(blank=True, null=True)"):
    assert field in written, written
exec(written.replace("    class Meta:\n", "    class Meta:\n        app_label = 'walle_app'\n"), module)
order = module["DjangoOrders"].objects.get(doc__items=3)
assert (order.customer, str(order.amount), order.doc) == ("anna", "1.50", {"items": 3})

# A shared stream needs no claim. Its ids are known in autocommit, which is Django's default.
with connection.cursor() as cursor:
    cursor.execute("CREATE STREAM django_events (id uuid, cart text) WITH (writers = 'any', key = 'cart')")


class Event(models.Model):
    entry_id = models.BigAutoField(primary_key=True)
    cart = models.TextField()
    version = models.BigIntegerField(null=True)

    class Meta:
        app_label, db_table, managed = "walle_app", "django_events", False


class BlockEvent(models.Model):
    """Without an AutoField, Django asks for no ids, so the model works within transactions."""

    id = models.UUIDField(primary_key=True, default=uuid.uuid4)
    cart = models.TextField()
    version = models.BigIntegerField(null=True)

    class Meta:
        app_label, db_table, managed = "walle_app", "django_events", False


assert Event.objects.create(cart="c7").pk == 1
with transaction.atomic():
    BlockEvent.objects.create(cart="c7", version=2)
    _, first = BlockEvent.objects.bulk_create([BlockEvent(cart="c7"), BlockEvent(cart="c8", version=1)])
second = BlockEvent(cart="c8", version=2)
try:
    BlockEvent.objects.bulk_create([first, second], ignore_conflicts=True)
except IntegrityError as conflict:
    assert "other rows of the transaction are new" in str(conflict), conflict
else:
    raise AssertionError("half of a group was appended")
for retried in (first, second):
    BlockEvent.objects.bulk_create([retried], ignore_conflicts=True)
try:
    Event.objects.create(cart="c7", version=3)
except IntegrityError as conflict:
    assert "The current version is 3." in str(conflict), conflict
else:
    raise AssertionError("version 3 was appended twice")
assert list(Event.objects.order_by("pk").values_list("cart", "version")) == [("c7", 1), ("c7", 2), ("c7", 3), ("c8", 1), ("c8", 2)]
