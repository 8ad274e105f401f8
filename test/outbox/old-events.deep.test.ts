import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { openDatabase } from '../sql/clients/databases.ts'
import { fenbu } from '../tools/cli/command-line.ts'
import { createOldTable, storePlain, storeRouted } from './old-events.ts'

const KEYED = 100_000
const KEYS = 1_000
const PLAIN = 900_000
/** Less than the ids of the events would take. */
const HEAP_MIB = 64
const WAIT = { timeout: 1_500_000, interval: 250 }

it.each(['postgres', 'mysql'])(
  'a million old events arrive from %s within a small heap, through kill -9',
  { timeout: 2 * WAIT.timeout },
  async (dialect) => {
    const { url, query } = await openDatabase(dialect)
    await fenbu('schema', 'migrate', url, '--for', 'outbox')
    await createOldTable(query, dialect)
    await storePlain(query, 'placed', PLAIN)
    await storeRouted(query, 'steps', KEYED, KEYS)

    const directory = mkdtempSync(join(tmpdir(), 'fenbu-conversion-'))
    onTestFinished(() => rmSync(directory, { recursive: true }))
    const file = join(directory, 'published')
    writeFileSync(file, '')
    async function relayUntil(holds) {
      const args = [`--max-old-space-size=${HEAP_MIB}`, 'test/outbox/converting-relay.mjs', url, file]
      const relay = spawn(process.execPath, args, { stdio: 'inherit' })
      const ended = once(relay, 'exit')
      onTestFinished(() => void relay.kill('SIGKILL'))
      await Promise.race([expect.poll(holds, WAIT).toBe(true), ended])
      relay.kill('SIGKILL')
      expect(await ended).toEqual([null, 'SIGKILL'])
    }
    const isEmpty = async (table) => (await query(`select 1 from ${table} limit 1`)).length === 0
    const firstHash = async () =>
      String((await query(`select key_hash from fenbu_event where message_id = 'steps-0/1'`))[0].key_hash)

    // The kills come during the rehash, and twice during the move.
    const oldHash = await firstHash()
    await relayUntil(async () => (await firstHash()) !== oldHash)
    for (const bytes of [1e6, 1e7]) await relayUntil(() => statSync(file).size > bytes)
    await relayUntil(async () => (await isEmpty('fenbu_outbox')) && (await isEmpty('fenbu_event')))

    const lines = readFileSync(file, 'utf8').trimEnd().split('\n')
    const firsts = [...new Set(lines)].map((line) => line.split(' '))
    expect(firsts).toHaveLength(PLAIN + KEYED)
    expect(firsts.filter(([name, event, id]) => id !== `${name}-${event}/1`)).toEqual([])
    // A kill repeats at most the events of two batches.
    expect(lines.length - firsts.length).toBeLessThan(10_000)

    const lasts = new Map()
    const overtaken = firsts.filter(([name, event]) => {
      if (name !== 'steps') return false
      const last = lasts.get(event % KEYS) ?? -1
      lasts.set(event % KEYS, Number(event))
      return Number(event) < last
    })
    expect(overtaken).toEqual([])
  },
)
