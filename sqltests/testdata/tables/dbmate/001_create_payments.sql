-- migrate:up
CREATE TABLE payments (
    id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    account text NOT NULL,
    amount numeric(12, 2) CHECK (amount > 0),
    at timestamptz NOT NULL DEFAULT now()
);
CREATE INDEX ON payments (account, at);

-- migrate:down
DROP TABLE payments;
