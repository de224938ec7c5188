-- migrate:up
CREATE TABLE accounts (id serial PRIMARY KEY, name text, fax text);
CREATE TABLE scraps (note text);
INSERT INTO accounts (name) VALUES ('anna'), ('ben');
INSERT INTO scraps VALUES ('old');

-- migrate:down
DROP TABLE accounts, scraps;
