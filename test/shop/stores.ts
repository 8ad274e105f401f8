import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import Database from 'libsql'
import { expect } from 'vitest'
import type { RunRecord } from '../../examples/shop/src/run/run-folder.ts'
import { Stores } from '../../examples/shop/src/stores/stores.ts'
import { audit } from './shop-process.ts'

/** The stores of a run of the shop in that folder. */
export async function storesOf(folder: string, run: string): Promise<Stores> {
  const record = await readFile(join(folder, '.fenbu/shop', run, 'run.json'), 'utf8')
  const { databases } = JSON.parse(record.replaceAll('sqlite://', `sqlite://${folder}/`)) as RunRecord
  return await Stores.open(databases, run)
}

/** Expects the audit of the latest run to find `stored` orders, each deducted and delivered once, and nothing stuck. */
export async function expectAuditPasses(
  folder: string,
  stored: number,
  accepted: number = stored,
): Promise<void> {
  const { code, stdout, stderr } = await audit(folder)
  expect(code, stderr).toBe(0)
  expect(JSON.parse(stdout)).toEqual({
    accepted,
    stored,
    missing: 0,
    duplicates: 0,
    soldPlusLeftMinusInitial: 0,
    delivered: stored,
    stuck: 0,
  })
}

/**
 * Suspends a process while it holds no write lock on the SQLite files in the folder. Otherwise it would block all other
 * writers until it thaws.
 */
export async function freezeBetweenWrites(pid: number, folder: string): Promise<void> {
  // In the order in which transactions lock them.
  const files = ['stock.db', 'orders.db', 'orders.db-decisions'].map(
    (name) => new Database(join(folder, name)),
  )
  try {
    for (const file of files) file.exec('pragma busy_timeout = 30000; begin immediate')
    process.kill(pid, 'SIGSTOP')
    await expect.poll(() => readFile(`/proc/${pid}/stat`, 'utf8')).toContain(') T ')
  } finally {
    for (const file of files) file.close()
  }
}
