import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { onTestFinished } from 'vitest'
import {
  connect,
  openSqlite,
  type SqliteDatabase,
  type Transaction,
  type Transactions,
  type TransactionsOptions,
} from '../../src/transaction/index.ts'
import type { SqliteFile } from '../../src/transaction/resource/sqlite/sqlite-file.ts'

/** Two accounts of 100, each in an SQLite file of its own. */
export interface FileBank {
  readonly folder: string
  readonly log: string
  readonly left: SqliteDatabase
  readonly right: SqliteDatabase
  /** One more process that uses them. */
  start(options?: Partial<TransactionsOptions>): Promise<Transactions>
  /** The balances that plain reads see now. */
  balances(): Promise<readonly [left: number, right: number]>
  /** The prepared branches of both files. */
  prepared(): Promise<number>
}

/** As another process does. */
export async function openFiles(folder: string): Promise<Pick<FileBank, 'left' | 'right'>> {
  const open = async (name: string): Promise<SqliteDatabase> => {
    const file = await openSqlite(`sqlite:${folder}/${name}.db`)
    onTestFinished(() => file.close())
    return file
  }
  return { left: await open('left'), right: await open('right') }
}

export async function openFileBank(): Promise<FileBank> {
  const folder = await mkdtemp(join(tmpdir(), 'fenbu-bank-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  const { left, right } = await openFiles(folder)
  for (const file of [left, right]) {
    await file.query(
      'create table account (id integer primary key, balance int not null check (balance >= 0))',
    )
    await file.query('insert into account values (1, 100)')
  }
  const log = `sqlite:${folder}/log.db`
  const ask = async (file: SqliteDatabase, text: string): Promise<number> =>
    (await file.query<{ n: number }>(text)).rows[0]!.n
  return {
    folder,
    log,
    left,
    right,
    async start(options = {}) {
      const transactions = await connect({ log, databases: { left, right }, ...options })
      onTestFinished(() => transactions.close())
      return transactions
    },
    balances: async () => {
      const text = 'select balance as n from account'
      return [await ask(left, text), await ask(right, text)]
    },
    prepared: async () => {
      const text = 'select count(*) as n from fenbu_prepared'
      return (await ask(left, text)) + (await ask(right, text))
    },
  }
}

export async function add(tx: Transaction, file: SqliteDatabase, amount: number): Promise<void> {
  await (await tx.use(file)).query('update account set balance = balance + $1', [amount])
}

/** Commits the open transaction of a file past the lent client, as the previous release let applications do. */
export async function commitBeneath(file: SqliteDatabase): Promise<void> {
  ;(file as SqliteFile).writer.query('commit')
}

export function move(transactions: Transactions, { left, right }: FileBank, amount = 10): Promise<void> {
  return transactions.run(async (tx) => {
    await add(tx, left, -amount)
    await add(tx, right, amount)
  })
}
