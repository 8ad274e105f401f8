// The MySQL cases use sharedMariaDb, so the deep run repeats this file on MySQL.

import { describe } from 'vitest'
import { itCommitsAtomicallyUnderFaults, itHandlesMessagesAtomicallyUnderFaults } from './fault-contract.ts'

const ORMS = ['prisma', 'drizzle', 'typeorm', 'kysely', 'knex', 'driver']

const onBoth = (names) => names.flatMap((name) => ['postgres', 'mysql'].map((dialect) => [name, dialect]))

describe.each(onBoth(ORMS))('tx.use: %s on %s', itCommitsAtomicallyUnderFaults)

describe.each([...onBoth([...ORMS, 'sequelize']), ['drizzlePostgresJs', 'postgres']])(
  'outbox and inbox: %s on %s',
  itHandlesMessagesAtomicallyUnderFaults,
)
