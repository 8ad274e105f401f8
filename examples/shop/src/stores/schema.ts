// The tables of a run. No unique key prevents a double deduction or delivery: the transactions must prevent them, and the
// audit must see it if they fail to. Keys are `varchar`, because MySQL cannot index a whole `text` column.
import type { Dialect } from './dialect.ts'

export const NOTE_TABLE =
  'create table if not exists shop_note (id varchar(64), done varchar(32), primary key (id, done))'

export function orderTables(dialect: Dialect): readonly string[] {
  return [
    `create table if not exists shop_order (
  id varchar(64) primary key, number varchar(20) not null unique, item text not null, quantity int not null,
  status text not null, placed_at_ms bigint not null, accepted_at_ms bigint
)`,
    ...dialect.createIndexedTable('shop_delivery', 'id varchar(64) not null', 'id'),
    NOTE_TABLE,
  ]
}

export const STOCK_TABLES: readonly string[] = [
  `create table if not exists shop_shelf (
  item varchar(64) primary key, initial int not null, remaining int not null check (remaining >= 0),
  reserved int not null check (reserved >= 0)
)`,
  `create table if not exists shop_taken (
  number varchar(20) primary key, request_id varchar(64) not null, item varchar(64) not null, quantity int not null
)`,
]
