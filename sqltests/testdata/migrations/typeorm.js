// TypeORM applies migrations: node typeorm.js URL COUNT BROKEN. See migrations_test.go.
const { DataSource, Table, TableColumn, TableIndex, TableUnique } = require("typeorm");

const [url, count, broken] = process.argv.slice(2);
const id = { name: "id", type: "integer", isPrimary: true, isGenerated: true, generationStrategy: "increment" };
const text = (name) => ({ name, type: "text", isNullable: true });

class Create1700000000001 {
  async up(runner) {
    await runner.createTable(new Table({ name: "accounts", columns: [id, text("name"), text("fax")] }));
    await runner.createTable(new Table({ name: "scraps", columns: [id] }));
    await runner.query("INSERT INTO accounts (name) VALUES ($1), ($2)", ["anna", "ben"]);
  }
}

class Change1700000000002 {
  async up(runner) {
    await runner.createTable(new Table({ name: "payments", columns: [id, { name: "amount", type: "integer" }] }));
    await runner.createIndex("payments", new TableIndex({ columnNames: ["amount"] }));
    await runner.addColumn("accounts", new TableColumn({ name: "region", type: "text", default: "'eu'" }));
    await runner.dropColumn("accounts", "fax");
    await runner.renameColumn("accounts", "name", "login");
    await runner.createUniqueConstraint("accounts", new TableUnique({ columnNames: ["login"] }));
    await runner.dropTable("scraps");
    await runner.query(broken === "true" ? "SELECT 1 / 0" : "SELECT 1");
  }
}

async function main() {
  const migrations = [Create1700000000001, Change1700000000002].slice(0, Number(count));
  const source = await new DataSource({ type: "postgres", url, migrations }).initialize();
  await source.runMigrations();
  await source.destroy();
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
