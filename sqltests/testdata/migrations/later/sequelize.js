// Ten migrations by Sequelize: node sequelize.js URL COUNT. See later_migrations_test.go.
const { Sequelize, DataTypes: T } = require("sequelize");
const { Umzug, SequelizeStorage } = require("umzug");

const [url, count] = process.argv.slice(2);
const sequelize = new Sequelize(url, { logging: false, define: { timestamps: false, freezeTableName: true } });
const q = sequelize.getQueryInterface();
const id = () => ({ type: T.INTEGER, primaryKey: true, autoIncrement: true });

// Each step has a migration, and the table and the row that the application then inserts.
const steps = [
  [async () => {
    await q.createTable("visits", {
      id: id(),
      page: { type: T.STRING, allowNull: false },
      ref: { type: T.INTEGER, comment: "Who sent the visitor" },
      token: { type: T.STRING, unique: true },
    }, { comment: "Each page view" });
    await q.addIndex("visits", ["page"]);
  }, "visits", { page: "/", ref: 7, token: "a" }],
  [async () => {
    await q.addColumn("visits", "seen_at", { type: T.DATE, allowNull: false, defaultValue: Sequelize.fn("now") });
    await q.addColumn("visits", "robot", { type: T.BOOLEAN, allowNull: false, defaultValue: false, comment: "By its agent" });
  }, "visits", { page: "/shop", ref: 8, robot: true }],
  [() => q.renameColumn("visits", "page", "path"), "visits", { path: "/cart", token: "b" }],
  [() => sequelize.transaction(async (transaction) => {
    await q.addColumn("visits", "new_ref", T.STRING, { transaction });
    await q.removeColumn("visits", "ref", { transaction });
    await q.renameColumn("visits", "new_ref", "ref", { transaction });
  }), "visits", { path: "/pay", ref: "mail" }],
  [() => q.renameTable("visits", "views"), "views", { path: "/done" }],
  [async () => {
    await q.addIndex("views", ["path", { name: "seen_at", order: "DESC" }], { name: "latest_views" });
    await q.addConstraint("views", { type: "unique", fields: ["path", "ref"], name: "once" });
  }, "views", { path: "/", ref: "ad" }],
  [async () => {
    await q.changeColumn("views", "ref", { type: T.TEXT, comment: "The referrer's address" });
    await q.changeColumn("views", "robot", { type: T.BOOLEAN, allowNull: false, defaultValue: true });
  }, "views", { path: "/search" }],
  [() => q.createTable("visits", { id: id(), token: { type: T.STRING, unique: true } }), "visits", { token: "a" }],
  [async () => {
    await q.removeConstraint("views", "visits_token_key");
    await q.removeIndex("views", "visits_page");
  }, "views", { path: "/again", token: "a" }],
  [async () => {
    await q.removeColumn("views", "token");
    await q.addColumn("views", "token", { type: T.JSONB, allowNull: false, defaultValue: {} });
  }, "views", { path: "/last", token: '{"a": 1}' }],
];

async function main() {
  const migrations = steps.slice(0, count).map(([up], i) => ({ name: String(i + 1).padStart(2, "0"), up }));
  const umzug = new Umzug({ migrations, storage: new SequelizeStorage({ sequelize }), logger: undefined });
  for (const { name } of await umzug.pending()) {
    await umzug.up({ to: name });
    const [, table, row] = steps[name - 1];
    await q.insert(null, table, row);
    console.log(`applied migration ${name}`);
  }
  if (count == steps.length) { // a program that also lets Sequelize match its model at each start
    await sequelize.define("views", {
      id: id(),
      path: { type: T.STRING, allowNull: false },
      seen_at: { type: T.DATE, allowNull: false, defaultValue: Sequelize.fn("now") },
      robot: { type: T.BOOLEAN, allowNull: false, defaultValue: true, comment: "By its agent" },
      ref: { type: T.TEXT, comment: "The referrer's address" },
      token: { type: T.JSONB, allowNull: false, defaultValue: {} },
    }, { indexes: [{ name: "latest_views", fields: ["path", { name: "seen_at", order: "DESC" }] }] }).sync({ alter: true });
  }
  for (const table of (await q.showAllTables()).sort()) {
    console.log(table, Object.entries(await q.describeTable(table)).sort().map((column) => JSON.stringify(column)));
    console.log((await q.showIndex(table)).map((x) => `${x.name} ${x.unique} ${JSON.stringify(x.fields)}`));
  }
  await sequelize.close();
}

main();
