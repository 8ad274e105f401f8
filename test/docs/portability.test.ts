import { readFileSync } from 'node:fs'
import { describe, expect, it, onTestFinished } from 'vitest'
import { connect } from '../../src/lock/index.ts'
import type { FenbuError } from '../../src/platform/base/index.ts'
import type { EngineRole } from '../../src/platform/engines/engine.ts'
import { type RedisClient, schemeOf } from '../../src/platform/engines/index.ts'

const page = readFileSync('docs/reference/engines.md', 'utf8')

/** The cells of the table under a heading, starting with the header row. */
function table(heading: string): string[][] {
  const section = page.split('\n## ').find((text) => text.startsWith(heading))!
  return [...section.matchAll(/^\| (.*) \|$/gm)].map(([, row]) => row!.replaceAll('`', '').split(' | '))
}

function refusalOf(url: string, role: string): FenbuError | undefined {
  try {
    schemeOf(url, role as EngineRole)
    return undefined
  } catch (error) {
    return error as FenbuError
  }
}

describe('docs/reference/engines.md', () => {
  const [[, ...roles] = [], ...rows] = table('Roles by URL')

  it.each(roles)('states for every URL whether it supports the role %s', (role) => {
    const taken: string[] = []
    for (const [urls, ...cells] of rows)
      for (const url of urls!.split(', ')) {
        const refusal = refusalOf(url, role)
        expect(cells[roles.indexOf(role)], url).toMatch(refusal?.code ?? /^(native|emulated)$/)
        if (!refusal) taken.push(url)
      }
    const offered = refusalOf('unknown:', role)!.message.split(' it takes ')[1]!.split(', ')
    expect(taken.sort()).toEqual(offered.map((url) => `${url.split(':')[0]}:`).sort())
  })

  it('names the errors for the features that Redis does not support', async () => {
    const redis = { ping: async () => 'PONG', duplicate: () => ({ ...redis }), on() {}, disconnect() {} }
    const locks = connect({ redis: redis as unknown as RedisClient }, { allowEviction: true })
    onTestFinished(() => locks.close())
    const documented = (capability: string) => ({
      code: table('Locks')
        .find(([name]) => name!.startsWith(capability))!
        .at(-1),
    })
    await expect(locks.workerNumber('a')).rejects.toMatchObject(documented('workerNumber'))
    await expect(locks.counter('a').add(1)).rejects.toMatchObject(documented('counter'))
  })

  it('names only errors that exist', () => {
    const MYSQL_PRIVILEGE = '`XA_RECOVER_ADMIN`'
    const errors = readFileSync('docs/reference/errors.md', 'utf8')
    const codes = page.match(/`[A-Z]+_[A-Z_]+`/g)!.filter((name) => name !== MYSQL_PRIVILEGE)
    expect(codes.filter((code) => !errors.includes(code))).toEqual([])
  })
})
