import { mkdtemp, rename, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { type CoordinationClient, connect } from '../../src/coordination/internal.ts'
import {
  type RuleDocument,
  type RuleSource,
  type RuleStore,
  rulesFromCode,
  rulesFromFile,
} from '../../src/governance/index.ts'
import { RULE_HISTORY_MAX, ruleStore } from '../../src/governance/rules/rule-store.ts'
import { rulesFromTree } from '../../src/governance/rules/tree-rules.ts'
import { startServer } from '../../src/server/index.ts'
import {
  changed,
  describeRuleSource,
  type RulePlace,
  timeoutIn,
  timeoutRules,
} from './rule-source-contract.ts'

describeRuleSource('code', async (initial) => {
  const source = rulesFromCode(initial)
  return {
    open: async () => source,
    // Invalid rules from code throw at once.
    offer: async (document) => {
      try {
        source.set(document)
      } catch (error) {
        expect(error).toBe(source.problem)
      }
    },
  }
})

describeRuleSource('a file', filePlace)

describe('rules from a file', () => {
  it('of which only half is written yet are not taken, and neither is its absence', async () => {
    const folder = await temporaryFolder()
    const path = join(folder, 'rules.json')
    const source = rulesFromFile(path, { pollMs: 20 })
    onTestFinished(() => source.close())
    await expect(source.ready()).rejects.toMatchObject({ code: 'GOVERNANCE_RULES_UNREACHABLE' })
    // With a byte order mark, as editors on Windows write it.
    await writeFile(path, `\ufeff${JSON.stringify(timeoutRules(100))}`)
    await changed(source, () => source.current !== undefined)
    await writeFile(path, JSON.stringify(timeoutRules(200)).slice(0, 20))
    await changed(source, () => source.problem !== undefined)
    expect(source.problem?.message).toContain('it is not JSON')
    await rm(path)
    await changed(source, () => source.problem?.code === 'GOVERNANCE_RULES_UNREACHABLE')
    expect(timeoutIn(source.current)).toBe(100)
    await writeFile(path, JSON.stringify(timeoutRules(100)))
    await changed(source, () => source.problem === undefined)
    expect(source.current?.version).toBe(1)
  })
})

describe('with a coordination tree', () => {
  let close: () => Promise<void>
  let client: CoordinationClient
  let serial = 0

  beforeAll(async () => {
    const data = await mkdtemp(join(tmpdir(), 'fenbu-rules-'))
    const server = await startServer({ data, port: 0, drainTimeoutMs: 0 })
    client = connect(`zookeeper://127.0.0.1:${server.port}`)
    close = async () => {
      await client.close()
      await server.close()
      await rm(data, { recursive: true, force: true })
    }
  })
  afterAll(() => close())

  const freshRoot = (): string => `root${++serial}`
  const storeOf = (root: string): RuleStore => ruleStore(client, { root, wallMs: () => 1_700_000_000_000 })
  function sourceOf(root: string): RuleSource {
    const source = rulesFromTree(client, { root })
    onTestFinished(() => source.close())
    return source
  }

  describeRuleSource('the tree', async (initial): Promise<RulePlace> => {
    const root = freshRoot()
    await storeOf(root).set(initial)
    let version = 1
    return {
      open: async () => rulesFromTree(client, { root }),
      // Writes directly, bypassing the validation of the store.
      offer: async (document) => {
        const record = { version: ++version, atMs: 0, document }
        await client.set(`/${root}/rules/current`, bytes(record))
      },
    }
  })

  it('has no rules until some are set, and follows changes from then on', async () => {
    const root = freshRoot()
    const source = sourceOf(root)
    expect((await source.ready()).version).toBe(0)
    expect(timeoutIn(source.current)).toBeUndefined()
    expect(await storeOf(root).get()).toBeUndefined()
    expect(await storeOf(root).versions()).toEqual([])
    await storeOf(root).set(timeoutRules(100))
    await changed(source, () => source.current?.version === 1)
    expect(timeoutIn(source.current)).toBe(100)
  })

  it('takes other rules under the same version, as those of a tree that began anew are', async () => {
    const root = freshRoot()
    await storeOf(root).set(timeoutRules(100))
    const source = sourceOf(root)
    await source.ready()
    await client.set(`/${root}/rules/current`, bytes({ version: 1, atMs: 1, document: timeoutRules(200) }))
    await changed(source, () => timeoutIn(source.current) === 200)
  })

  it('keeps the rules when their node is deleted or overwritten with anything', async () => {
    const root = freshRoot()
    await storeOf(root).set(timeoutRules(100))
    const source = sourceOf(root)
    await source.ready()
    for (const data of [
      Uint8Array.of(0xff),
      bytes(null),
      bytes({ version: 'x' }),
      bytes({ version: 9, atMs: 1 }),
    ]) {
      await client.set(`/${root}/rules/current`, data)
      await changed(source, () => source.problem?.code === 'GOVERNANCE_RULES_INVALID')
      expect(timeoutIn(source.current)).toBe(100)
    }
    await client.delete(`/${root}/rules/current`)
    await changed(source, () => source.problem?.code === 'GOVERNANCE_RULES_NOT_FOUND')
    expect(await storeOf(root).set(timeoutRules(300))).toBe(2)
    await changed(source, () => timeoutIn(source.current) === 300)
  })

  it('recovers when unreadable rules are replaced', async () => {
    const root = freshRoot()
    await storeOf(root).set(timeoutRules(100))
    await client.set(`/${root}/rules/current`, Uint8Array.of(0))
    await expect(storeOf(root).get()).rejects.toMatchObject({ code: 'GOVERNANCE_RULES_INVALID' })
    expect(await storeOf(root).set(timeoutRules(200))).toBe(2)
    expect((await storeOf(root).get())?.book.document).toEqual(timeoutRules(200))
  })

  it('refuses to store wrong rules, and says why', async () => {
    const root = freshRoot()
    const wrong: RuleDocument = { format: 1, rules: [{ timeoutMs: -1 }] }
    await expect(storeOf(root).set(wrong)).rejects.toThrow('rules[0].timeoutMs is -1')
    expect(await storeOf(root).get()).toBeUndefined()
  })

  it('rolls back to an earlier version under a new number, and lists the versions', async () => {
    const root = freshRoot()
    const store = storeOf(root)
    await store.set(timeoutRules(100))
    await store.set(timeoutRules(200))
    expect(await store.rollback(1)).toBe(3)
    expect(await store.get()).toMatchObject({ version: 3, atMs: 1_700_000_000_000 })
    expect((await store.get())?.book.document).toEqual(timeoutRules(100))
    expect((await store.read(2)).book.document).toEqual(timeoutRules(200))
    await expect(store.rollback(7)).rejects.toThrow('no version 7 of the rules; versions: 1, 2, 3')
  })

  it('keeps a bounded number of versions', async () => {
    const store = storeOf(freshRoot())
    for (let version = 1; version <= RULE_HISTORY_MAX + 5; version++) await store.set(timeoutRules(version))
    const versions = await store.versions()
    expect(versions).toHaveLength(RULE_HISTORY_MAX)
    expect(versions.at(-1)).toBe(RULE_HISTORY_MAX + 5)
  })

  it('lets one of two concurrent changes win, and rejects the other', async () => {
    const store = storeOf(freshRoot())
    await store.set(timeoutRules(1))
    const results = await Promise.allSettled(
      [2, 3, 4, 5].map((timeoutMs) => store.set(timeoutRules(timeoutMs))),
    )
    const lost = results.filter(({ status }) => status === 'rejected') as PromiseRejectedResult[]
    for (const { reason } of lost) expect(reason).toMatchObject({ code: 'GOVERNANCE_RULES_CHANGED' })
    const won = results.length - lost.length
    expect(won).toBeGreaterThan(0)
    expect((await store.get())?.version).toBe(1 + won)
    await expect(store.set(timeoutRules(6), { expectedVersion: 1 })).rejects.toMatchObject({
      code: 'GOVERNANCE_RULES_CHANGED',
    })
  })
})

async function filePlace(initial: RuleDocument): Promise<RulePlace> {
  const folder = await temporaryFolder()
  const path = join(folder, 'rules.json')
  const write = async (document: RuleDocument): Promise<void> => {
    await writeFile(`${path}.new`, JSON.stringify(document))
    await rename(`${path}.new`, path)
  }
  await write(initial)
  return { open: async () => rulesFromFile(path), offer: write }
}

async function temporaryFolder(): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'fenbu-rules-'))
  onTestFinished(() => rm(folder, { recursive: true, force: true }))
  return folder
}

function bytes(value: unknown): Uint8Array {
  return new TextEncoder().encode(JSON.stringify(value))
}
