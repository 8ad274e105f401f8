import { randomUUID } from 'node:crypto'
import { createConnection } from 'mysql2/promise'
import { onTestFinished } from 'vitest'
import { rightsOf } from '../platform/engines/conditions/rights.ts'

/** Runs statements on a connection of their own, and returns the rows of the last. */
export async function runMysql(url: string, ...statements: string[]) {
  const connection = await createConnection(url)
  try {
    let rows: unknown
    for (const statement of statements) [rows] = await connection.query(statement)
    return rows
  } finally {
    await connection.end()
  }
}

/** The URL of a new account with only these rights, such as `select on fenbu_id`. The account is dropped after the test. */
export async function accountUrl(adminUrl: string, rights: readonly string[]): Promise<string> {
  const username = `clerk_${randomUUID().slice(0, 8)}`
  const user = `${username}@'127.0.0.1'`
  await runMysql(adminUrl, `create user ${user}`, ...rights.map((right) => `grant ${right} to ${user}`))
  onTestFinished(async () => void (await runMysql(adminUrl, `drop user ${user}`)))
  return Object.assign(new URL(adminUrl), { username }).href
}

/** The rights that the engine reference lists for these modules. */
export function listedRights(...modules: string[]): string[] {
  return modules.flatMap((module) => rightsOf('MariaDB', module))
}
