"""The recurring job of docs/guide/workers.md."""

import re
from datetime import UTC, datetime
from pathlib import Path

from scene import Scene


class Guide(Scene):
    def test_recurring_job(self):
        page = (Path(__file__).parents[3] / "docs/guide/workers.md").read_text()
        section = page.split("## Recurring jobs")[1].split("\n## ")[0]
        self.sql(*re.findall(r"^(CREATE .*)", section, re.MULTILINE))
        code = section.split("```python")[1].split("```")[0].replace("stop=walle.stop_on_signals()", "until_empty=True")
        sent = []
        program = {"client": self.client, "send_digest": sent.append}
        exec(code, program)
        self.assertGreaterEqual(self.sql("SELECT count(*) FROM digests WHERE due > now()")[0][0], 6)

        for hour in 10, 11:  # two instances, shortly before summer time began
            program["schedule"](datetime(2025, 3, 27, hour, tzinfo=UTC))
        exec(code, program)
        times = [f"{due.astimezone(UTC):%d %H}" for due in sorted(sent) if due.year == 2025]
        self.assertEqual(times, ["28 08", "29 08", "30 07", "31 07", "01 07", "02 07", "03 07"])
