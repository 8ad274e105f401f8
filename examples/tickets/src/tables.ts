import { datetime, int, mysqlEnum, mysqlTable, varchar } from 'drizzle-orm/mysql-core'

export const users = mysqlTable('users', {
  name: varchar({ length: 64 }).primaryKey(),
  passwordHash: varchar('password_hash', { length: 128 }).notNull(),
})

export const seats = mysqlTable('seats', {
  id: varchar({ length: 64 }).primaryKey(),
  cents: int().notNull(),
  /** The time that a buyer has to pay. */
  holdSeconds: int('hold_seconds').notNull(),
  /** The order that holds or has bought the seat. */
  order: varchar('order_id', { length: 64 }),
})

export const orders = mysqlTable('orders', {
  id: varchar({ length: 64 }).primaryKey(),
  user: varchar({ length: 64 }).notNull(),
  seat: varchar({ length: 64 }).notNull(),
  cents: int().notNull(),
  state: mysqlEnum(['held', 'paid', 'released']).notNull(),
})

export const reports = mysqlTable('reports', {
  at: datetime().notNull(),
  sold: int().notNull(),
})
