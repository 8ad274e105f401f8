// The MySQL cases use sharedMariaDb, so the deep run repeats this file on MySQL.
import { it } from 'vitest'
import { recoversFromFailover } from './failover.ts'

const on = (use, names, dialects = ['postgres', 'mysql']) =>
  names.flatMap((name) => dialects.map((dialect) => [use, name, dialect]))

it.each([
  ...on('inbox', ['drizzle', 'typeorm', 'knex']),
  ...on('relay', ['driver', 'drizzle', 'typeorm', 'knex', 'sequelize']),
  ...on('run', ['drizzle', 'typeorm', 'knex']),
  ...on('run', ['kysely', 'prisma'], ['mysql']),
])('%s replaces read-only connections: %s on %s', recoversFromFailover)
