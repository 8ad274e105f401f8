import mysql from 'mysql2/promise'
import { onTestFinished, vi } from 'vitest'
import { mysqlRows } from '../../src/sql/connection/index.ts'
import type { Bank } from './bank.ts'
import { mysqlPoolOf } from './mixed-bank.ts'

/** A decision log in an SQL database, and direct access to its tables. */
export interface TestLog {
  readonly url: string
  query(text: string): Promise<{ readonly rows: readonly Record<string, unknown>[] }>
  /** Expires the coordinator leases, so that the test need not wait. */
  expireLeases(): Promise<unknown>
  /** Stores commit decisions for the databases `left` and `right`. */
  decide(coordinator: string, transactions: readonly string[]): Promise<unknown>
}

/** The log in the left database. */
export function postgresLogOf({ urls, left }: Bank<unknown>): TestLog {
  return {
    url: urls.left,
    query: (text) => left.query(text),
    expireLeases: () =>
      left.query(
        `update fenbu_coordinator set lease_ends = now() - interval '1 s' where lease_ends is not null`,
      ),
    decide: (coordinator, transactions) =>
      left.query(
        `insert into fenbu_decision select id, $1, '{left,right}' from unnest($2::text[]) as decided (id)`,
        [coordinator, transactions],
      ),
  }
}

/** `url`: the address that fenbu gets, such as that of a proxy. */
export function mysqlLogOf(direct: string, url = direct): TestLog {
  const pool = mysqlPoolOf(direct)
  return {
    url,
    query: async (text) => ({ rows: mysqlRows((await pool.query(text))[0]) }),
    expireLeases: () =>
      pool.query('update fenbu_coordinator set lease_ends_ms = 0 where lease_ends_ms is not null'),
    decide: (coordinator, transactions) =>
      pool.query('insert into fenbu_decision (gid, coordinator, participants, decided_ms) values ?', [
        transactions.map((gid) => [gid, coordinator, '["left","right"]', 0]),
      ]),
  }
}

/** Watches the statements of all connections of `mysql2/promise`, including those that fenbu opens. */
export function spyOnMysql() {
  const spy = vi.spyOn(mysql.PromiseConnection.prototype, 'query')
  onTestFinished(() => spy.mockRestore())
  return spy
}
