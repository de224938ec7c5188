"""Asks for a review when an order's remind_at has come. Run any number of these."""

import os
from pathlib import Path

import walle


def remind(job: walle.Job) -> None:
    order = job.row
    key = f"reminder-{order['order_id']}"  # a job may come twice, so each of its effects has this key
    Path(f"mail/{key}.eml").write_text(f"To: {order['email']}\nSubject: How were your {order['item']}?\n")
    client.publish("mails", {"id": key, "order_id": order["order_id"], "kind": "reminder"}, idempotent=True)


with walle.Client(os.environ["CLUSTER_URL"]) as client:
    client.work("reminders", remind, handlers=8, stop=walle.stop_on_signals())
