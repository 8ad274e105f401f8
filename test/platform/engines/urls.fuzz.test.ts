import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { parseCoordinationUrl } from '../../../src/coordination/url.ts'
import { parseKvUrl } from '../../../src/kv/client/options.ts'
import { parseMqUrl } from '../../../src/mq/connection/url.ts'
import { isFenbuError, urlOption, withoutCredentials } from '../../../src/platform/base/index.ts'
import { openEtcd } from '../../../src/platform/engines/etcd/index.ts'
import { schemeOf } from '../../../src/platform/engines/index.ts'
import { parseMysqlUrl } from '../../../src/sql/connection/mysql/url.ts'
import { parsePostgresUrl } from '../../../src/sql/connection/postgres/url.ts'
import { sqlitePathOf } from '../../../src/sql/connection/sqlite/index.ts'

const READERS: Readonly<Record<string, (url: string) => unknown>> = {
  coordination: parseCoordinationUrl,
  mq: (url) => parseMqUrl(urlOption('mq', url)),
  etcd: (url) => void openEtcd(url).close(),
  postgres: parsePostgresUrl,
  mysql: parseMysqlUrl,
  sqlite: sqlitePathOf,
  kv: parseKvUrl,
  'scheme of a lock': (url) => schemeOf(url, 'lock'),
  'scheme of a registry': (url) => schemeOf(url, 'registry'),
}
const schemes = fc.constantFrom(
  'fenbu://',
  'zookeeper://',
  'amqp://',
  'amqps://',
  'postgres://',
  'mysql://',
  'etcd://',
  'redis://',
  ' AMQP://',
  'jdbc:postgresql://',
  '',
)
/** As people type them: with signs that mean something in a URL. */
const passwords = fc
  .string({ unit: fc.constantFrom(...'/?#@%: a1é'), maxLength: 6 })
  .map((odd) => `geheim${odd}nis`)
const hosts = fc.constantFrom('h:1', 'h1:1,h2:2/v', 'h/a@b', '[::1]:1', 'h:99999', '')
const secretQueries = fc
  .tuple(
    fc.constantFrom('password', 'PASSWORD', 'sslpassword', 'db=1&sentinelPassword'),
    fc.constantFrom('', '&', '#', '/', '@', '%40'),
  )
  .map(([name, odd]) => `${name}=geheim${odd}nis`)

describe.each(Object.entries(READERS))('%s', (_what, read) => {
  it('takes a URL or refuses it with a code, and never reveals the password', () => {
    fc.assert(
      fc.property(schemes, passwords, hosts, (scheme, password, host) => {
        expect(refusalOf(() => read(`${scheme}user:${password}@${host}`))).not.toMatch(/geheim|nis/)
      }),
      { numRuns: 1_000 },
    )
  })

  it('never shows a password of the query', () => {
    fc.assert(
      fc.property(schemes, hosts, secretQueries, (scheme, host, query) => {
        expect(refusalOf(() => read(`${scheme}${host}?${query}`))).not.toMatch(/geheim|(?<!auth_mecha)nis/)
      }),
    )
  })

  it('takes or refuses any other text, too', () => {
    fc.assert(fc.property(fc.oneof(fc.string(), fc.webUrl()), (text) => void refusalOf(() => read(text))))
  })
})

it('a URL without a password is shown as it is', () => {
  for (const url of [
    'zookeeper://zk1:2181,[::1]:2181/a@b',
    'fenbu://h',
    'static:order=127.0.0.1:7001',
    'embedded:./data',
  ])
    expect(withoutCredentials(url)).toBe(url)
  expect(withoutCredentials('amqps://user:a/b@rabbit:5671/shop')).toBe('amqps://rabbit:5671/shop')
})

it('withoutCredentials shows no part of a password, escaped or not', () => {
  fc.assert(
    fc.property(schemes, passwords, hosts, secretQueries, (scheme, password, host, query) => {
      for (const url of [`user:${password}@${host}`, `${host}?${query}`, `user:${password}@${host}?${query}`])
        expect(withoutCredentials(scheme + url)).not.toMatch(/geheim|nis/)
    }),
    { numRuns: 3_000 },
  )
  expect(withoutCredentials('user:abc://def@db:5432')).toBe('db:5432')
  expect(withoutCredentials('postgres://user:123/abc@db')).toBe('postgres://db')
  expect(withoutCredentials('postgres://u@/shop?password=x&host=/run/pg')).toBe(
    'postgres:///shop?host=/run/pg',
  )
  expect(withoutCredentials('host=db password=x')).toBe('host=db password=…')
})

it('any percent-encoded password is accepted and read back', () => {
  fc.assert(
    fc.property(fc.string({ unit: 'grapheme' }), (password) => {
      const rest = `://user:${encodeURIComponent(password)}@[::1]:1/a`
      expect(parseMqUrl(urlOption('mq', `amqp${rest}`)).password).toBe(password)
      expect(parseCoordinationUrl(`zookeeper${rest}`).credentials[0].secret).toBe(`user:${password}`)
      expect(parsePostgresUrl(`postgres${rest}`).config.connectionString).toBe(`postgres${rest}`)
      expect(decodeURIComponent(new URL(parseMysqlUrl(`mysql${rest}`).uri).password)).toBe(password)
    }),
  )
})

function refusalOf(read: () => unknown): string {
  try {
    read()
    return ''
  } catch (error) {
    if (!isFenbuError(error) || !/^(OPTION|HOST|ENGINE)_/.test(error.code)) throw error
    return error.message
  }
}
