// The MySQL cases use sharedMariaDb, so the deep run repeats this file on MySQL.

import { describe } from 'vitest'
import { repeatsInDeepRun } from '../effort.ts'
import { BINARY_ON_MARIADB } from '../sql/clients/clients.mjs'
import { itRunsWorkflows } from './contract.ts'

const on = (name, ...dialects) => dialects.map((dialect) => [name, dialect])

describe.each([
  ...on('driver', 'postgres', 'mysql', 'sqlite'),
  ...on('prisma', 'postgres', ...repeatsInDeepRun('mysql', 'sqlite')),
  ...on('typeorm', 'postgres', ...repeatsInDeepRun('mysql', 'sqlite')),
  ...on('drizzle', 'sqlite', ...repeatsInDeepRun('postgres', 'mysql')),
  ...on('kysely', 'mysql', ...repeatsInDeepRun('postgres', 'sqlite')),
  ...on('knex', 'sqlite', ...repeatsInDeepRun('postgres', 'mysql')),
  ...on('sequelize', 'mysql', ...repeatsInDeepRun('postgres', 'sqlite')),
  ...repeatsInDeepRun(
    ...BINARY_ON_MARIADB.map((name) => [name, 'mysql']),
    ['drizzlePostgresJs', 'postgres'],
    ['drizzlePostgresJs4', 'postgres'],
  ),
])('workflows: %s on %s', itRunsWorkflows)
