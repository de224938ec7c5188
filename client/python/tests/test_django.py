"""A Django view publishes jobs, and a worker stores them with the ORM, in the PostgreSQL of $DATABASE_URL."""

import os

import django
from django.conf import settings
from django.db import connection, models
from django.http import JsonResponse
from django.test import Client
from django.urls import path
from psycopg.conninfo import conninfo_to_dict
from scene import Scene, node

import walle

options = conninfo_to_dict(os.environ["DATABASE_URL"])
database = {"ENGINE": "django.db.backends.postgresql", "NAME": options.pop("dbname"), "OPTIONS": options}
settings.configure(DATABASES={"default": database}, ROOT_URLCONF=__name__, ALLOWED_HOSTS=["testserver"])
django.setup()
client = walle.AsyncClient(node.url)  # under WSGI, each request has another event loop


class Mail(models.Model):
    id = models.BigIntegerField(primary_key=True)
    backend = models.IntegerField()

    class Meta:
        app_label = "shop"


async def sign_up(_, n):
    return JsonResponse((await client.publish("django_worker", {"n": n}))._asdict())


def store(job):
    Mail.objects.create(id=job.row["n"], backend=models.Func(function="pg_backend_pid"))


urlpatterns = [path("signups/<int:n>", sign_up)]


class Django(Scene):
    def test_django_worker(self):
        with connection.schema_editor() as editor:
            editor.create_model(Mail)
        self.jobs(150, "max_attempts = 2, retry_delay = '1ms'")
        self.client.work(self.name, store, handlers=4, until_empty=True)
        self.assertEqual(Mail.objects.count(), 150)
        self.assertLessEqual(Mail.objects.values("backend").distinct().count(), 4)

        def store_after_restart(job):
            if (job.entry_id, job.attempt) == (151, 1):
                connection.cursor().execute("SELECT pg_terminate_backend(pg_backend_pid())")
            store(job)

        for n in 151, 152:
            self.assertEqual(Client().post(f"/signups/{n}").json()["entry_id"], n)
        self.client.work(self.name, store_after_restart, until_empty=True)
        self.assertEqual(Mail.objects.count(), 152)
