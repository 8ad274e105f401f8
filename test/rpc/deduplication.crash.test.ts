import { fork } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdtempSync } from 'node:fs'
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { type DedupeStore, openDedupeLog, type RpcClient } from '../../src/rpc/index.ts'
import { programPath } from '../built-package.ts'
import { effort } from '../effort.ts'
import { atEnd, callFrom, gate, MemoryRegistry, serve } from './fixture.ts'

type Moment = 'begun' | 'effect' | 'kept' | 'never'

describe('a provider that is killed with kill -9 while it handles a call with a key', () => {
  it('between the effect and the answer, never does the work again, and says that it cannot know the answer', async () => {
    const bank = await openBank()
    await expect(bank.pay('effect', 'k')).rejects.toMatchObject({ outcome: 'unknown' })
    await expect(bank.pay('never', 'k')).rejects.toMatchObject({
      code: 'RPC_KEY_UNANSWERED',
      outcome: 'unknown',
    })
    expect(await bank.effects()).toHaveLength(1)
  })

  it('after storing the result and before sending it, replays that result on a retry', async () => {
    const bank = await openBank()
    await expect(bank.pay('kept', 'k')).rejects.toMatchObject({ outcome: 'unknown' })
    const answer = await bank.pay('never', 'k')
    expect(await bank.effects()).toEqual([{ key: 'k', amount: 10, receipt: answer }])
    // Once more, after a crash in a call with another key.
    await expect(bank.pay('effect', 'other')).rejects.toMatchObject({ outcome: 'unknown' })
    expect(await bank.pay('never', 'k')).toBe(answer)
  })

  it('when the key is kept and nothing was done, does not do it later either: at most once', async () => {
    const bank = await openBank()
    await expect(bank.pay('begun', 'k')).rejects.toMatchObject({ outcome: 'unknown' })
    await expect(bank.pay('never', 'k')).rejects.toMatchObject({ code: 'RPC_KEY_UNANSWERED' })
    expect(await bank.effects()).toEqual([])
  })

  it('at any moment among many calls: no key has two effects, and what was answered is answered alike', async () => {
    const bank = await openBank()
    const heard = new Map<string, unknown>()
    const asked: string[] = []
    for (let round = 0; round < Math.ceil(2 * effort); round++) {
      const provider = await bank.start('never')
      const enough = 20 + round * 13
      let answers = 0
      const killed = gate()
      const callers = Array.from({ length: 8 }, async (_, caller) => {
        for (let n = 0; answers < enough; n++) {
          const key = `${round}-${caller}-${n}`
          asked.push(key)
          const answer = await provider.pay(key).catch(() => undefined)
          if (answer === undefined) return
          heard.set(key, answer)
          if (++answers === enough) killed.open()
        }
      })
      await killed.opened
      await provider.kill()
      await Promise.all(callers)
    }
    const { pay, kill } = await bank.start('never')
    for (const key of asked) {
      const again = await pay(key).catch((error: { code: string }) => error.code)
      if (heard.has(key)) expect(again).toBe(heard.get(key))
      else expect(again).toMatch(/^RPC_KEY_UNANSWERED$|^[0-9a-f-]{36}$/)
    }
    await kill()
    const keys = (await bank.effects()).map(({ key }) => key)
    expect(keys).toHaveLength(new Set(keys).size)
    for (const { key, receipt } of await bank.effects())
      if (heard.has(key)) expect(heard.get(key)).toBe(receipt)
  })
})

describe('what a provider with keys on disk waits for', () => {
  it('has the key on disk before the work begins, and the result before it is sent', async () => {
    const path = await temporaryFolder()
    const log = await openDedupeLog(path)
    atEnd(() => log.close())
    // Many keys, because the disk thread may have written a single one before the check.
    const keys = Array.from({ length: 500 }, (_, at) => `key-${at}`)
    await Promise.all(keys.map((key) => log.begin(key, 'digest')))
    const begun = await crashImage(path, keys)
    expect(begun.filter((known) => known?.digest === 'digest')).toHaveLength(keys.length)
    // Large results, so that writing them takes longer than starting the check.
    const answer = new Uint8Array(40_000).fill(7)
    await Promise.all(keys.map((key) => log.answer(key, answer)))
    const answered = await crashImage(path, keys)
    expect(answered.filter((known) => known?.answer?.[0] === 7)).toHaveLength(keys.length)
  })

  it('refuses a key that cannot be written to disk', async () => {
    const log = await openDedupeLog(await temporaryFolder())
    await log.close()
    await expect(log.begin('k', 'digest')).rejects.toMatchObject({ outcome: 'not-executed' })
  })

  it('does nothing while the key is on its way to the disk', async () => {
    const begin = gate()
    const asked = gate()
    let runs = 0
    const { call, client } = await withStore(
      {
        begin: async () => {
          asked.open()
          await begin.opened
          return undefined
        },
      },
      () => ++runs,
    )
    const paid = call()
    await asked.opened
    expect(await client.invoke('bank', 'other')).toBe('other')
    expect(runs).toBe(0)
    begin.open()
    expect(await paid).toBe(1)
  })

  it('sends no response until the result is on disk', async () => {
    const answer = gate()
    const asked = gate()
    const { call, client } = await withStore(
      {
        answer: async () => {
          asked.open()
          await answer.opened
        },
      },
      () => 'paid',
    )
    let heard = false
    const paid = call().finally(() => {
      heard = true
    })
    await asked.opened
    expect(await client.invoke('bank', 'other')).toBe('other')
    expect(heard).toBe(false)
    answer.open()
    expect(await paid).toBe('paid')
  })
})

interface Effect {
  readonly key: string
  readonly amount: number
  readonly receipt: string
}

/** A folder of keys and a file of effects, for one provider after the other. */
async function openBank() {
  const folder = await temporaryFolder()
  const file = join(folder, 'effects')
  const start = async (moment: Moment) => {
    const child = fork(programPath('test/rpc/keyed-process.mjs'), [join(folder, 'keys'), file, moment])
    const gone = once(child, 'exit')
    const kill = async (): Promise<void> => {
      child.kill('SIGKILL')
      await gone
    }
    atEnd(kill)
    const [{ port }] = (await once(child, 'message')) as [{ port: number }]
    const registry = new MemoryRegistry()
    registry.list('bank', { host: '127.0.0.1', port })
    const client = callFrom(registry, { timeoutMs: 20_000 })
    const pay = (key: string): Promise<unknown> =>
      client.invoke('bank', 'pay', [10], { idempotencyKey: key, retries: 0 })
    return { pay, kill }
  }
  return {
    start,
    /** Asks a fresh provider that dies at that moment. */
    async pay(moment: Moment, key: string): Promise<unknown> {
      const { pay, kill } = await start(moment)
      return pay(key).finally(kill)
    },
    async effects(): Promise<Effect[]> {
      const text = await readFile(file, 'utf8').catch(() => '')
      return text
        .split('\n')
        .filter(Boolean)
        .map((line) => JSON.parse(line))
    },
  }
}

/** What would be known of the keys if the process were killed now. */
async function crashImage(path: string, keys: readonly string[]) {
  const copy = mkdtempSync(join(tmpdir(), 'fenbu-keys-'))
  // A file that is being made may have its name by the time it is copied; a start removes it.
  const isKept = (source: string): boolean => !/^lock|\.new$/.test(basename(source))
  cpSync(path, copy, { recursive: true, filter: isKept })
  atEnd(() => rm(copy, { recursive: true, force: true }))
  const log = await openDedupeLog(copy)
  try {
    return await Promise.all(keys.map((key) => log.begin(key, 'another')))
  } finally {
    await log.close()
  }
}

async function withStore(
  part: Partial<DedupeStore>,
  pay: () => unknown,
): Promise<{ call: () => Promise<unknown>; client: RpcClient }> {
  const store: DedupeStore = {
    id: undefined,
    ttlMs: 60_000,
    maxAnswerBytes: 1_000,
    status: { keys: 0, bytes: 0, evicted: 0 },
    begin: async () => undefined,
    answer: async () => {},
    forget: async () => {},
    ...part,
  }
  const registry = new MemoryRegistry()
  const server = await serve(registry)
  await server.provide('bank', { pay, other: () => 'other' }, { deduplicate: { store } })
  const client = callFrom(registry, { timeoutMs: 10_000 })
  return { call: () => client.invoke('bank', 'pay', [], { idempotencyKey: 'k' }), client }
}

async function temporaryFolder(): Promise<string> {
  const path = await mkdtemp(join(tmpdir(), 'fenbu-keys-'))
  atEnd(() => rm(path, { recursive: true, force: true }))
  return path
}
