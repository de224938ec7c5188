-- migrate:up
CREATE TABLE payments (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, amount integer CHECK (amount > 0));
CREATE INDEX ON payments (amount);
ALTER TABLE accounts ADD COLUMN region text NOT NULL DEFAULT 'eu', DROP COLUMN fax;
ALTER TABLE accounts RENAME COLUMN name TO login;
ALTER TABLE accounts ALTER COLUMN login SET NOT NULL, ADD CONSTRAINT one_login UNIQUE (login);
DROP TABLE scraps;

-- migrate:down
DROP TABLE payments;
