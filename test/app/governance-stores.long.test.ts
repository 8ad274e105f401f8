import { mkdtemp, rename, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { rulesFromFile, rulesFromUrl } from '../../src/governance/index.ts'
import { openRuleStore } from '../../src/governance/rules/url-rules.ts'
import { connect } from '../../src/index.ts'
import { startServer } from '../../src/testing/index.ts'
import { refusedAddress } from '../free-port.ts'
import { emittedWarnings } from '../mq/emitted-warnings.ts'
import { atEnd } from '../rpc/fixture.ts'

const RULES = { format: 1, rules: [{ service: 'sms', mock: { type: 'value', value: 'off' } }] }
const warning = (type, text) => ({ type, problem: expect.stringContaining(text) })

it('stored rules apply to the first call', async () => {
  await using server = await startServer({ only: ['coordination'] })
  await using store = await openRuleStore(server.url)
  await store.set(RULES)

  await using app = await connect(server.url)
  expect(await app.service('sms').send()).toBe('off')
  await using rules = await rulesFromUrl(server.url)
  await using other = await connect('static:', { consume: { rules } })
  expect(await other.service('sms').send()).toBe('off')
})

it('applies a changed rule file, and warns of a later typo', async () => {
  const warnings = emittedWarnings()
  const folder = await mkdtemp(join(tmpdir(), 'fenbu-rules-'))
  atEnd(() => rm(folder, { recursive: true }))
  const path = join(folder, 'rules.json')
  const write = (document) =>
    writeFile(`${path}.new`, JSON.stringify(document)).then(() => rename(`${path}.new`, path))

  await write({ format: 1, rules: [] })
  await using rules = rulesFromFile(path, { pollMs: 10 })
  await using app = await connect('static:', { governance: { rules } })

  await write(RULES)
  await expect.poll(() => app.service('sms').send()).toBe('off')
  await write({ format: 1, rules: [{ service: 'sms', timeout: 1 }] })
  await expect.poll(() => warnings).toEqual([warning('FenbuRules', 'version 2 stays in force')])
})

it('the wait for rules ends at the timeout with a warning, and at an abort with its reason', async () => {
  const warnings = emittedWarnings()
  const silent = { name: 'silent', subscribe: () => () => {} }
  await using _ = await connect('static:', { timeoutMs: 1, governance: { rules: silent } })
  expect(warnings).toEqual([warning('FenbuRules', 'no answer within 1 ms')])

  const abort = new AbortController()
  const subscribe = () => {
    queueMicrotask(() => abort.abort('stop'))
    return () => {}
  }
  await expect(
    connect('static:', { signal: abort.signal, governance: { rules: { subscribe } } }),
  ).rejects.toBe('stop')
})

it.each(['redis', 'fenbu'])(
  'starts while a %s store of limits is down, unless it also holds locks',
  async (scheme) => {
    const warnings = emittedWarnings()
    const targets = { registry: 'static:', limits: `${scheme}://${await refusedAddress()}` }
    await using app = await connect(targets, { timeoutMs: 100 })
    expect(warnings).toEqual([warning('FenbuLimitStore', targets.limits)])
    expect(app.status.notes).toEqual([expect.stringContaining('whenStoreDown')])

    await expect(connect({ ...targets, lock: targets.limits }, { timeoutMs: 100 })).rejects.toMatchObject({
      code: 'APP_ENGINE_UNREACHABLE',
    })
  },
)

it('an invalid URL of the limit store fails the start', async () => {
  await expect(connect({ limits: 'fenbu://127.0.0.1:port' })).rejects.toThrow('connect: limits')
})
