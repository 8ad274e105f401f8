import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { codeBlocks } from '../../docs/markdown.ts'
import { thirdPartyPackage } from '../../interop/third-party.ts'
import { generatePrisma } from './clients.mjs'

/** Each client is used as its documentation shows. A mistake that must not compile is marked. */
const program = (prismaPath: string): string => `
import { type EventTopic, openInbox, openOutbox, type Transaction } from '${resolve('dist/transaction/index.js')}'
import { openWorkflows } from '${resolve('dist/workflow/index.js')}'
import type { PrismaClient } from '${prismaPath}/index.js'
import type { MySql2Database } from 'drizzle-orm/mysql2'
import type { NodePgDatabase } from 'drizzle-orm/node-postgres'
import { integer, pgTable } from 'drizzle-orm/pg-core'
import type { Knex } from 'knex'
import type { Kysely } from 'kysely'
import type { Pool as MysqlPool } from 'mysql2/promise'
import type { Pool } from 'pg'
import type { Sequelize, Transaction as SequelizeTransaction } from 'sequelize'
import type { DataSource, EntityManager } from 'typeorm'

type Is<Actual, Wanted> = 0 extends 1 & Actual ? false : [Actual] extends [never] ? false : Actual extends Wanted ? true : false
declare function is<Wanted>(): <Actual>(value: Actual, proof: Is<Actual, Wanted>) => void
declare const tx: Transaction, topic: EventTopic<number>
const options = { topics: [topic] }
const item = pgTable('item', { id: integer() })

declare const plain: PrismaClient
const prisma = plain.$extends({ model: { item: { one: () => 1 } } })
is<number>()((await tx.use(prisma)).item.one(), true)
is<{ itemId: number }[]>()(await (await tx.use(plain)).item.findMany(), true)
// @ts-expect-error
;(await tx.use(plain)).$disconnect()
await prisma.$transaction(async (own) => (await openOutbox(prisma, options)).publish(own, topic, 1))
await plain.$transaction(async (own) => (await openOutbox(plain, options)).publish(own, topic, 1))
// @ts-expect-error
await plain.$transaction(async (own) => (await openOutbox(plain, options)).publish(own, topic, 'text'))
;(await openInbox(plain)).idempotent('c', async (itemId: number, own) => own.item.create({ data: { itemId } }))

declare const drizzle: NodePgDatabase<{ item: typeof item }>, drizzleMysql: MySql2Database
is<{ id: number | null }[]>()(await (await tx.use(drizzle)).query.item.findMany(), true)
is<{ rollback(): never }>()(await tx.use(drizzleMysql), true)
await drizzle.transaction(async (own) => (await openOutbox(drizzle, options)).publish(own, topic, 1))
// @ts-expect-error
;(await openOutbox(drizzle, options)).publish(drizzle, topic, 1)

declare const source: DataSource
is<EntityManager>()(await tx.use(source), true)
await source.transaction(async (own) => (await openOutbox(source, options)).publish(own, topic, 1))

declare const knex: Knex
is<Knex.Transaction>()(await tx.use(knex), true)
await knex.transaction(async (own) => (await openOutbox(knex, options)).publish(own, topic, 1))
// @ts-expect-error
;(await openOutbox(knex, options)).publish(knex, topic, 1)

declare const kysely: Kysely<{ item: { id: number } }>
is<{ id: number }[]>()(await (await tx.use(kysely)).selectFrom('item').selectAll().execute(), true)
await kysely.transaction().execute(async (own) => (await openOutbox(kysely, options)).publish(own, topic, 1))
// @ts-expect-error
;(await openOutbox(kysely, options)).publish(kysely, topic, 1)

declare const sequelize: Sequelize
await sequelize.transaction(async (own) => (await openOutbox(sequelize, options)).publish(own, topic, 1))
;(await openInbox(sequelize)).idempotent('c', async (_, own) => is<SequelizeTransaction>()(own, true))

declare const pg: Pool, mysql: MysqlPool
;(await openOutbox(pg, options)).publish(await pg.connect(), topic, 1)
;(await openOutbox(mysql, options)).publish(await mysql.getConnection(), topic, 1)
// @ts-expect-error
;(await openOutbox(pg, options)).publish(pg, topic, 1)
await (await openWorkflows(pg)).handle('w').start(1, undefined, { tx: await tx.use(pg) })
await (await openWorkflows(mysql)).handle('w').start(1, undefined, { tx: await tx.use(mysql) })
await (await openWorkflows(kysely)).handle('w').start(1, undefined, { tx: await tx.use(kysely) })
await (await openWorkflows(knex)).handle('w').start(1, undefined, { tx: await tx.use(knex) })
// @ts-expect-error
await (await openWorkflows(mysql)).handle('w').start(1, undefined, { tx: mysql })
is<number | null>()((await (await tx.use(pg)).query('')).rowCount, true)
`

function expectToCompile(source: string) {
  const folder = mkdtempSync('test/interop/node_modules/.types-')
  onTestFinished(() => rmSync(folder, { recursive: true }))
  writeFileSync(join(folder, 'program.mts'), source)
  const compilerOptions = {
    target: 'es2023',
    module: 'nodenext',
    strict: true,
    noEmit: true,
    skipLibCheck: true,
    types: ['node'],
  }
  writeFileSync(join(folder, 'tsconfig.json'), JSON.stringify({ compilerOptions, files: ['program.mts'] }))
  const { stdout, status } = spawnSync('node_modules/.bin/tsc', ['-p', folder], { encoding: 'utf8' })
  expect([stdout, status]).toEqual(['', 0])
}

it('tx.use, the outbox and the inbox have the transaction type of each ORM', async () => {
  await thirdPartyPackage('sequelize')
  expectToCompile(program(generatePrisma('postgres')))
})

it("the guide's transaction over Prisma and Drizzle compiles", async () => {
  await thirdPartyPackage('sequelize')
  const { code } = codeBlocks('docs/guide/sql-orm.md').find((block) => block.code.includes('tx.use('))!
  const prismaPath = generatePrisma('postgres', 'order', 'model Order {\n sku String @id\n}')
  expectToCompile(`
import { connect } from '${resolve('dist/transaction/index.js')}'
import { openWorkflows } from '${resolve('dist/workflow/index.js')}'
import type { PrismaClient } from '${prismaPath}/index.js'
import { eq, sql } from 'drizzle-orm'
import type { NodePgDatabase } from 'drizzle-orm/node-postgres'
import { integer, pgTable, text } from 'drizzle-orm/pg-core'

declare const prisma: PrismaClient, drizzleDb: NodePgDatabase
const sku = pgTable('sku', { id: text(), pieces: integer() })
${code}`)
})
