CREATE TABLE accounts (email text NOT NULL, is_greeted boolean NOT NULL DEFAULT false);
CREATE TABLE greetings (email text NOT NULL);
