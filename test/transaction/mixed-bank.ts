import { randomUUID } from 'node:crypto'
import mysql from 'mysql2/promise'
import { onTestFinished } from 'vitest'
import type { TransactionId } from '../../src/protocols/atomic-commit/index.ts'
import { commitMarkerOf } from '../../src/transaction/resource/commit-markers.ts'
import { type Bank, type BankServer, START } from './bank.ts'

/** Returns the URL of a new database on that server. */
export async function makeMysqlDatabase(url: string): Promise<string> {
  const name = `right_${randomUUID().slice(0, 8)}`
  const admin = await mysql.createConnection(url)
  await admin.query(`create database ${name}`)
  await admin.end()
  return url.replace(/mysql$/, name)
}

/** A bank whose right account is in a MariaDB. */
export async function openMixedBank(server: BankServer, url: string): Promise<Bank<mysql.Pool>> {
  const { left, urls, ...postgres } = await server.open()
  const rightUrl = await makeMysqlDatabase(url)
  const right = mysqlPoolOf(rightUrl)
  await right.query('create table account (id int primary key, balance int not null check (balance >= 0))')
  await right.query(`insert into account values (1, ${START})`)
  const ask = async (text: string): Promise<mysql.RowDataPacket[]> =>
    (await right.query<mysql.RowDataPacket[]>(text))[0]
  return {
    urls: { left: urls.left, right: rightUrl },
    left,
    right,
    balances: async () => [
      (await postgres.balances())[0],
      (await ask('select balance from account'))[0]!['balance'],
    ],
    isLocked: async (side) =>
      side === 'left'
        ? postgres.isLocked(side)
        : (await ask('select id from account for update skip locked')).length === 0,
    prepared: async () => (await postgres.prepared()) + (await ask('xa recover')).length,
  }
}

/** Leaves a prepared branch as a crashed process does: with its commit marker, and without a connection. */
export async function leaveMysqlBranch(
  uri: string,
  gid: string,
  database: string,
  work: string,
): Promise<void> {
  const { owner, low, high } = commitMarkerOf({ transaction: gid as TransactionId, database })
  const marker = `insert into fenbu_receipt values ('${owner}', '${low}', '${high}')`
  const xid = `'${gid}','${database}'`
  const connection = await mysql.createConnection({ uri, multipleStatements: true })
  await connection.query(`xa start ${xid}; ${work}; ${marker}; xa end ${xid}; xa prepare ${xid}`)
  await connection.end()
}

/** Runs a hook once before a connection of the pool sends such a statement, right after it, or instead of its reply. */
export function interruptMysql(
  pool: mysql.Pool,
  statement: RegExp,
  when: 'before' | 'sent' | 'lost',
  action: () => Promise<void>,
): { readonly hasHappened: boolean } {
  const interruption = { hasHappened: false }
  const getConnection = pool.getConnection.bind(pool)
  const interrupted = async (send: () => Promise<unknown>): Promise<unknown> => {
    if (when === 'sent') {
      const answer = send()
      await Promise.all([Promise.allSettled([answer]), action()])
      return answer
    }
    if (when === 'lost') await send()
    await action()
    if (when === 'before') return send()
    throw Object.assign(new Error('the connection was reset'), { code: 'ECONNRESET' })
  }
  pool.getConnection = async () => {
    const connection = await getConnection()
    const query = connection.query.bind(connection) as (...args: unknown[]) => Promise<unknown>
    return Object.assign(connection, {
      query: (...args: unknown[]) => {
        const isDue =
          !interruption.hasHappened && statement.test((args[0] as { sql?: string }).sql ?? String(args[0]))
        interruption.hasHappened ||= isDue
        return isDue ? interrupted(() => query(...args)) : query(...args)
      },
    })
  }
  return interruption
}

export function mysqlPoolOf(uri: string): mysql.Pool {
  const pool = mysql.createPool({ uri, connectionLimit: 10 })
  onTestFinished(() => pool.end())
  return pool
}
