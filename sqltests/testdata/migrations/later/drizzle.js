// Ten migrations by Drizzle: node drizzle.js URL COUNT. See later_migrations_test.go.
const fs = require("node:fs");
const os = require("node:os");
const path = require("node:path");
const { generateDrizzleJson, generateMigration, pushSchema } = require("drizzle-kit/api");
const { sql } = require("drizzle-orm");
const { drizzle } = require("drizzle-orm/node-postgres");
const { migrate } = require("drizzle-orm/node-postgres/migrator");
const c = require("drizzle-orm/pg-core");
const { Pool } = require("pg");

const [url, count] = process.argv.slice(2);

// schemaAt returns the application's schema after a number of steps.
function schemaAt(step) {
  const from = (first, parts) => (step >= first ? parts : {});
  const between = (first, last, parts) => (step <= last ? from(first, parts) : {});
  const page = step < 3 ? "page" : "path";
  const views = c.pgTable(step < 6 ? "visits" : "views", {
    id: c.integer().primaryKey().generatedAlwaysAsIdentity({ name: "visits_id_seq" }),
    page: c.varchar(page, { length: step < 8 ? 50 : 200 }).notNull(),
    ...between(1, 3, { ref: c.integer() }),
    ...between(1, 8, { token: c.text().unique("one_token") }),
    ...from(2, { seen_at: c.timestamp().notNull().defaultNow(), robot: c.boolean().notNull().default(step >= 8) }),
    ...from(5, { ref: c.text() }),
    ...from(10, { token: c.jsonb().notNull().default({}) }),
  }, (t) => Object.values({
    ...between(1, 8, { byPage: c.index("by_page").on(t.page) }),
    ...(step >= 7 && {
      latest: c.index("latest_views").on(t.page, t.seen_at.desc()),
      once: c.uniqueIndex("once").on(t.id.desc(), t.ref),
      isLong: c.check("ref_is_long", sql`char_length(${t.ref}) > 1`),
    }),
  }));
  const receipts = c.pgTable("receipts", {
    id: c.serial().primaryKey(),
    ...from(2, { secret: c.uuid().defaultRandom() }),
  });
  return { views, ...between(1, 9, { receipts }) };
}

// drizzle-kit asks on a terminal whether something was renamed. These are its statements for the answer yes.
const renames = {
  3: ['ALTER TABLE "visits" RENAME COLUMN "page" TO "path";'],
  6: ['ALTER TABLE "visits" RENAME TO "views";'],
};

const rows = [
  { page: "/", ref: 7, token: "a" }, { page: "/shop", ref: 8, robot: true }, { page: "/cart", token: "b" }, { page: "/pay" },
  { page: "/done", ref: "mail" }, { page: "/" }, { page: "/", ref: "ad" }, { page: "/search" }, { page: "/again" },
  { page: "/last", token: { a: 1 } },
];

async function main() {
  const pool = new Pool({ connectionString: url });
  const folder = fs.mkdtempSync(path.join(os.tmpdir(), "drizzle-"));
  fs.mkdirSync(path.join(folder, "meta"));
  const entries = [];
  const { rowCount: hasHistory } = await pool.query("SELECT FROM pg_tables WHERE tablename = '__drizzle_migrations'");
  const appliedBefore = hasHistory ? (await pool.query("TABLE __drizzle_migrations")).rowCount : 0;
  for (let step = 1; step <= count; step++) {
    const db = drizzle(pool); // it remembers the columns of each table
    const [before, after] = [step > 1 ? schemaAt(step - 1) : {}, schemaAt(step)];
    const statements = renames[step] ?? await generateMigration(generateDrizzleJson(before), generateDrizzleJson(after));
    entries.push({ when: step, tag: `step${step}`, breakpoints: true });
    fs.writeFileSync(path.join(folder, `step${step}.sql`), statements.join("--> statement-breakpoint\n"));
    fs.writeFileSync(path.join(folder, "meta", "_journal.json"), JSON.stringify({ entries }));
    await migrate(db, { migrationsFolder: folder, migrationsSchema: "public" });
    if (step > appliedBefore) {
      await db.insert(after.views).values(rows[step - 1]).returning();
      console.log(`applied migration ${step}`);
    }
  }
  fs.rmSync(folder, { recursive: true });

  // drizzle-kit push compares the schema with the database. Its spinner must not get into the output.
  const write = process.stdout.write;
  process.stdout.write = () => true;
  const { statementsToExecute } = await pushSchema(schemaAt(Number(count)), drizzle(pool), ["public"], ["!__drizzle_migrations"]);
  process.stdout.write = write;
  const changes = statementsToExecute.filter((text) => !text.includes("__drizzle_migrations"));
  if (changes.length > 0) {
    throw new Error(`push would run ${changes}`);
  }
  await pool.end();
}

main();
