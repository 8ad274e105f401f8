// Loads the SQL drivers, by the rules of `platform/engines/driver.ts`.
import { driverFailure } from '../../platform/engines/index.ts'

export async function loadPg(): Promise<typeof import('pg').default> {
  try {
    return (await import('pg')).default
  } catch (cause) {
    throw driverFailure(cause, 'postgres', 'pg')
  }
}

export async function loadMysql2(): Promise<typeof import('mysql2/promise')> {
  try {
    return await import('mysql2/promise')
  } catch (cause) {
    throw driverFailure(cause, 'mysql', 'mysql2', 'mysql')
  }
}

type PostgresJs = (options: object) => {
  unsafe(text: string): Promise<readonly object[]>
  end(options: { readonly timeout: number }): Promise<void>
}

/** Undefined if the package cannot be imported from here. */
export async function loadPostgresJs(): Promise<PostgresJs | undefined> {
  try {
    // The cast lets fenbu compile without the package.
    return (await import('postgres' as string)).default
  } catch {
    return undefined
  }
}

export async function loadLibsql(): Promise<typeof import('libsql')> {
  try {
    return (await import('libsql')).default
  } catch (cause) {
    throw driverFailure(cause, 'sqlite', 'libsql', 'driver')
  }
}
