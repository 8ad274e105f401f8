import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { connect } from '../../src/app/index.ts'
import { RuleBook } from '../../src/governance/core/index.ts'
import { rulesFromCode, rulesFromFile } from '../../src/governance/index.ts'
import { createRpcClient, createRpcServer } from '../../src/rpc/index.ts'
import { emittedWarnings } from '../mq/emitted-warnings.ts'
import { MemoryRegistry } from '../rpc/memory-registry.ts'

const limit = { type: 'token-bucket', perSecond: 5, shared: { name: 'sms', whenStoreDown: 'allow' } }
const NO_STORE = 'the shared limit sms has no store'
const documentOf = (rule) => ({ format: 1, rules: [{ service: 'sms', ...rule }] })

async function fileWith(text) {
  emittedWarnings()
  const folder = await mkdtemp(join(tmpdir(), 'fenbu-rules-'))
  await writeFile(join(folder, 'rules.json'), text)
  const rules = rulesFromFile(join(folder, 'rules.json'))
  onTestFinished(() => rules.close().then(() => rm(folder, { recursive: true })))
  return rules
}

describe.each([
  ['connect', (rules) => connect('static:', { governance: { rules } })],
  ['connect with rules for its provider', (rules) => connect('static:', { provide: { rules } })],
  ['createRpcServer', (rules) => createRpcServer({ rules })],
])('%s', (_, start) => {
  it.each(['{ "format": 1, "rules": [', JSON.stringify(documentOf({ timeout: 5 }))])(
    'refuses the file %s',
    async (text) => {
      await expect(start(await fileWith(text))).rejects.toMatchObject({
        code: 'GOVERNANCE_RULES_INVALID',
        message: expect.stringMatching(/correct file .*rules\.json/),
      })
    },
  )

  it('refuses a file that does not exist', async () => {
    emittedWarnings()
    await using rules = rulesFromFile(join(import.meta.dirname, 'no-such-rules.json'))
    await expect(start(rules)).rejects.toThrow('no-such-rules.json')
  })

  it('refuses a shared limit without a store in a file or in code', async () => {
    const document = documentOf({ side: 'provider', limit })
    await expect(start(await fileWith(JSON.stringify(document)))).rejects.toThrow(NO_STORE)
    await expect(start(rulesFromCode(document))).rejects.toThrow(NO_STORE)
  })

  it('starts with such rules from another source', async () => {
    emittedWarnings()
    const book = RuleBook.of(documentOf({ side: 'provider', limit }))
    const problem = Object.assign(new Error('invalid'), { code: 'GOVERNANCE_RULES_INVALID' })
    for (const state of [{ current: { version: 1, book } }, { problem }]) {
      const starting = start({ name: 'rules of a registry', subscribe: () => () => {}, ...state })
      await expect(starting.then((started) => started.close())).resolves.toBeUndefined()
    }
  })
})

it('a client refuses a shared limit without a store in the rules of its own side only', async () => {
  const registry = new MemoryRegistry()
  expect(() => createRpcClient({ registry, rules: rulesFromCode(documentOf({ limit })) })).toThrow(NO_STORE)
  await createRpcClient({ registry, rules: rulesFromCode(documentOf({ side: 'provider', limit })) }).close()
})

it('an application without a limit store refuses a shared limit of a provider, a service or a method', async () => {
  emittedWarnings()
  await using app = await connect('static:')
  await expect(app.provide('sms', { send() {} }, { limit })).rejects.toThrow(NO_STORE)
  expect(() => app.service('sms', { limit })).toThrow(NO_STORE)
  expect(() => app.service('sms', { methods: { send: { limit } } })).toThrow(NO_STORE)
})
