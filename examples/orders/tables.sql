-- In PostgreSQL. An order and its event are committed together, or not at all.
CREATE TABLE IF NOT EXISTS orders (id uuid PRIMARY KEY, email text, item text, cents bigint, remind_at timestamptz);

CREATE TABLE IF NOT EXISTS outbox (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    order_id uuid, email text, item text, cents bigint, remind_at timestamptz);

CREATE OR REPLACE FUNCTION announce() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
    INSERT INTO outbox VALUES (DEFAULT, NEW.id, NEW.email, NEW.item, NEW.cents, NEW.remind_at);
    RETURN NULL;
END $$;
CREATE OR REPLACE TRIGGER announce AFTER INSERT ON orders FOR EACH ROW EXECUTE FUNCTION announce();
