import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { isFenbuError } from 'fenbu'
import { openSqlite } from 'fenbu/transaction'
import { isMySql } from '../run/engines.ts'
import type { ShopOptions } from './options.ts'

interface Package {
  readonly name: string
  readonly purpose: string
}

/** The packages that these options need and that are not installed. fenbu itself brings no driver. */
export async function missingPackages({ engines, mail, shards }: ShopOptions): Promise<readonly Package[]> {
  const urls = engines.databases ? [engines.databases.orders, engines.databases.stock] : ['sqlite:']
  const uses = (scheme: string): boolean => urls.some((url) => url.startsWith(scheme))
  const missing: Package[] = []
  if (uses('sqlite') && !(await hasSqlite()))
    missing.push({
      name: 'libsql',
      purpose: `for SQLite on Node ${process.versions.node} (Node 22.16 and later need none)`,
    })
  if (uses('postgres') && !isInstalled('pg')) missing.push({ name: 'pg', purpose: 'for PostgreSQL' })
  if (urls.some(isMySql) && !isInstalled('mysql2'))
    missing.push({ name: 'mysql2', purpose: 'for MariaDB and MySQL' })
  if (/^(redis|valkey)/.test(engines.registry ?? '') && !isInstalled('ioredis'))
    missing.push({ name: 'ioredis', purpose: 'for Redis' })
  if (shards > 0 && !isInstalled('kysely')) missing.push({ name: 'kysely', purpose: 'for --shards' })
  if (mail !== 'log' && !isInstalled('nodemailer'))
    missing.push({ name: 'nodemailer', purpose: 'for --mail' })
  return missing
}

/** Opens a file, because fenbu chooses between the driver of Node and `libsql`. */
async function hasSqlite(): Promise<boolean> {
  const directory = await mkdtemp(join(tmpdir(), 'shop-'))
  try {
    await (await openSqlite(`sqlite:${join(directory, 'probe.db')}`)).close()
    return true
  } catch (error) {
    if (isFenbuError(error, 'ENGINE_DRIVER_MISSING')) return false
    throw error
  } finally {
    await rm(directory, { recursive: true, force: true })
  }
}

function isInstalled(name: string): boolean {
  try {
    import.meta.resolve(name)
    return true
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ERR_MODULE_NOT_FOUND') return false
    throw error
  }
}
