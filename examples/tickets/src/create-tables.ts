// Creates the tables of tables.ts, with one user and three seats. fenbu creates its own tables.
import { drizzle } from 'drizzle-orm/mysql2'
import { hashPassword } from './passwords.ts'
import { setting } from './setting.ts'
import { seats, users } from './tables.ts'

const db = drizzle(setting('DATABASE_URL'))
await db.execute('create table users (name varchar(64) primary key, password_hash varchar(128) not null)')
await db.execute(`create table seats (id varchar(64) primary key, cents int not null,
  hold_seconds int not null, order_id varchar(64))`)
await db.execute(`create table orders (id varchar(64) primary key, user varchar(64) not null,
  seat varchar(64) not null, cents int not null, state enum('held', 'paid', 'released') not null)`)
await db.execute('create table reports (at datetime not null, sold int not null)')

await db.insert(users).values({ name: 'ada', passwordHash: await hashPassword('analytical') })
await db.insert(seats).values([
  { id: 'A1', cents: 4_200, holdSeconds: 900 },
  { id: 'A2', cents: 4_200, holdSeconds: 900 },
  { id: 'B1', cents: 1_900, holdSeconds: 10 },
])
db.$client.end()
