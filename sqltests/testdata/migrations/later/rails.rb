# Ten migrations by ActiveRecord: ruby rails.rb URL COUNT. See later_migrations_test.go.

require "active_record"
require "stringio"

url, count = ARGV
ActiveRecord::Base.establish_connection(url: url, advisory_locks: false)
ActiveRecord::Migration.verbose = false
db = ActiveRecord::Base.connection

# Each step has a migration, and the table and the row that the application then inserts.
STEPS = [
  [proc do
    enable_extension "plpgsql"
    enable_extension "pgcrypto"
    create_table(:visits, comment: "Each page view") do |t|
      t.string :page, null: false, index: true
      t.integer :ref, comment: "Who sent the visitor"
      t.string :token, index: {unique: true}
      t.timestamps
    end
    create_table(:receipts, id: :uuid) { |t| t.decimal :total, precision: 8, scale: 2 }
  end, :visits, {page: "/", ref: 7, token: "a"}],
  [proc do
    add_column :visits, :seen_at, :datetime, null: false, default: -> { "CURRENT_TIMESTAMP" }
    add_column :visits, :robot, :boolean, null: false, default: false
    add_column :receipts, :secret, :uuid, null: false, default: -> { "gen_random_uuid()" }
  end, :visits, {page: "/shop", ref: 8, robot: true}],
  [proc { rename_column :visits, :page, :path }, :visits, {path: "/cart", token: "b"}],
  [proc do
    remove_column :visits, :ref
    add_column :visits, :ref, :string, comment: "The referrer's address"
  end, :visits, {path: "/pay", ref: "mail"}],
  [proc { rename_table :visits, :views }, :views, {path: "/done"}],
  [proc do
    add_index :views, [:path, :seen_at], order: {seen_at: :desc}, comment: "For the latest views"
    add_check_constraint :views, "char_length(ref) > 1", name: "ref_is_long"
    add_reference :views, :receipt, type: :uuid
  end, :views, {path: "/", ref: "ad"}],
  [proc do
    change_column :views, :ref, :text
    change_column_default :views, :robot, from: false, to: true
    change_column_null :views, :path, true
    change_column_comment :views, :path, from: nil, to: "Without the host"
    change_table_comment :views, from: "Each page view", to: "One row for each view"
  end, :views, {ref: "search"}],
  [proc do
    create_table(:visits) { |t| t.string :page, index: {unique: true} }
    rename_index :views, "index_views_on_token", "unique_tokens"
  end, :visits, {page: "/"}],
  [proc do
    remove_column :views, :token
    remove_index :views, :path
    remove_check_constraint :views, name: "ref_is_long"
  end, :views, {path: "/again", ref: "x"}],
  [proc do
    change_table(:views, bulk: true) do |t|
      t.jsonb :token, null: false, default: {}
      t.string :tags, array: true, default: []
    end
    rename_column :views, :id, :number
    drop_table :receipts
  end, :views, {path: "/last", token: {a: 1}, tags: ["new"]}],
]

migrations = STEPS.each_with_index.map do |(change, _, _), i|
  Class.new(ActiveRecord::Migration[6.1]) { define_method(:change, &change) }.new("Step#{i + 1}", i + 1)
end
STEPS.first(count.to_i).each_with_index do |(_, table, row), i|
  next if ActiveRecord::Migrator.new(:up, migrations, db.schema_migration, i + 1).migrate.empty?
  db.schema_cache.clear!
  Class.new(ActiveRecord::Base) { self.table_name = table }.create!(row).reload
  puts "applied migration #{i + 1}"
end
puts ActiveRecord::SchemaDumper.dump(db, StringIO.new).string.lines.grep_v(/enable_extension/)
