/**
 * The tables of a run, by database. No unique key prevents a double deduction or delivery: the transactions must
 * prevent them, and the audit must see it if they fail to.
 */
export const TABLES = {
  orders: [
    `create table if not exists shop_order (
  id text primary key, number text not null unique, item text not null, quantity int not null, status text not null,
  placed_at_ms bigint not null, accepted_at_ms bigint
)`,
    'create table if not exists shop_delivery (id text not null)',
    'create index if not exists shop_delivery_id on shop_delivery (id)',
    'create table if not exists shop_note (id text, done text, primary key (id, done))',
  ],
  stock: [
    `create table if not exists shop_shelf (
  item varchar(64) primary key, initial int not null, remaining int not null check (remaining >= 0),
  reserved int not null check (reserved >= 0)
)`,
    `create table if not exists shop_taken (
  number varchar(20) primary key, request_id varchar(64) not null, item varchar(64) not null, quantity int not null
)`,
  ],
} as const
