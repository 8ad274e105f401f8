import { isDeepStrictEqual } from 'node:util'
import { expect, it } from 'vitest'
import { JavaException, javaClassOf, javaObject } from '../../src/dubbo/index.ts'
import { currentCall } from '../../src/rpc/index.ts'
import { GREETER, SAMPLE, SAMPLE_TEXT, USER } from './greeter.mjs'

export const CLASSIC = { group: 'classic', version: '1.0.0' }

/** `Values.filled()`. */
export const VALUES = {
  zoned: '2024-02-29T08:05:01.120+08:00[Asia/Shanghai]',
  offset: '2024-02-29T08:05:01.120-03:30',
  clock: '08:05:01.120Z',
  duration: 'PT-1H-1.5S',
  period: 'P1Y-2M3D',
  zone: 'Europe/Paris',
  shift: '+08:00',
  year: 2024,
  yearMonth: '2024-02',
  monthDay: '--02-29',
  weekday: 'MONDAY',
  locale: 'zh_CN',
  currency: 'CNY',
  calendar: new Date(1700000000123),
  bits: 3n << 63n,
  roles: new Set(['ADMIN']),
  byRole: new Map([['BUYER', 2]]),
  sorted: new Set(['a', 'b']),
  tree: new Map([['a', 1n]]),
  deque: [1, 2],
  counter: javaObject('java.util.concurrent.atomic.AtomicLong', { value: 7n }),
}

/** `Values.filled().toString()`. */
const VALUES_TEXT =
  '[2024-02-29T08:05:01.120+08:00[Asia/Shanghai], 2024-02-29T08:05:01.120-03:30, 08:05:01.120Z, PT-1H-1.5S, P1Y-2M3D, ' +
  'Europe/Paris, +08:00, 2024, 2024-02, --02-29, MONDAY, zh_CN, CNY, 1700000000123, {63, 64}, [ADMIN], {BUYER=2}, ' +
  '[a, b], {a=1}, [1, 2], 7]'

export const hasTriple = (version) => !version.startsWith('2.')

/** Calls to the Java provider, real or recorded. */
export function itCallsJava(version, clientOf) {
  it('selects a group and a version', async () => {
    const hello = (options) => clientOf().service(GREETER, options).hello('键盘😀')
    expect(await hello({})).toBe('java greets 键盘😀')
    expect(await hello({ group: 'blue', version: '2.0' })).toBe('blue greets 键盘😀')
    expect(await hello({ group: 'blue', version: '*' })).toBe('blue greets 键盘😀')
    expect(await hello(CLASSIC)).toBe('classic greets 键盘😀')
    await expect(hello({ group: 'blue' })).rejects.toMatchObject({ code: 'RPC_NO_INSTANCE' })
  })

  for (const [protocol, options] of [...(hasTriple(version) ? [['tri', {}]] : []), ['dubbo', CLASSIC]]) {
    const greeter = () => clientOf().service(GREETER, options)

    it(`${protocol}: maps every type in both directions`, async () => {
      const sample = await greeter().sample()
      expect(sample).toEqual(SAMPLE)
      expect(javaClassOf(sample)).toBe('demo.Sample')
      expect(await greeter().describe(SAMPLE)).toBe(SAMPLE_TEXT)
      expect(await greeter().add(2, 9007199254740993n)).toBe(9007199254740995n)
      expect(await greeter().twice('0.10')).toBe('0.20')
      expect(await greeter().rename([USER], { id: 2, name: 'Wang' })).toEqual([{ ...USER, name: 'Wang' }])
    })

    it(`${protocol}: maps java.time and java.util in both directions`, async () => {
      expect(await greeter().values()).toEqual(VALUES)
      expect(await greeter().describeValues(VALUES)).toBe(VALUES_TEXT)
    })

    it(`${protocol}: reads immutable collections if Dubbo sends their elements`, async () => {
      const reading = greeter().immutable()
      if (version < '3.3')
        await expect(reading).rejects.toThrow(
          /without its elements|CollSer is not in allow list|Serialize response failed/,
        )
      else expect(await reading).toEqual(new Map([['field', [new Set([1])]]]))
    })

    it(`${protocol}: calls an overload, and sends attachments`, async () => {
      expect(await greeter().repeat('ab', 2)).toBe('abab')
      const withTenant = greeter().with({ metadata: { tenantId: 't1' } })
      expect(await withTenant.attachment('tenantId')).toBe('t1')
      expect(await greeter().attachment('other')).toBeNull()
    })

    it(`${protocol}: rejects with a Java exception and its cause`, async () => {
      const error = await greeter()
        .fail('sold out')
        .catch((thrown) => thrown)
      expect(error).toBeInstanceOf(JavaException)
      expect(error).toMatchObject({
        message: 'java.lang.IllegalStateException: sold out',
        outcome: 'unknown',
        cause: { javaClass: 'java.lang.IllegalArgumentException' },
      })
    })

    it(`${protocol}: names the field that cannot be mapped`, async () => {
      await expect(greeter().cycle()).rejects.toMatchObject({
        code: 'DUBBO_TYPE_UNMAPPABLE',
        outcome: 'executed',
        message: expect.stringContaining('result.field[0] is a cyclic'),
      })
    })

    it(`${protocol}: fails for a method that Java does not have`, async () => {
      await expect(greeter().missing('x')).rejects.toMatchObject({
        message: expect.stringContaining('missing'),
      })
    })
  }
}

/** The provider that Java calls. */
export function nodeGreeter(label) {
  return {
    hello: (name) => `${label} greets ${name}`,
    repeat: (name, times) => name.repeat(times),
    add: (left, right) => BigInt(left) + right,
    twice: (amount) => (2 * Number(amount)).toFixed(2),
    sample: () => SAMPLE,
    describe: (sample) => (isDeepStrictEqual(sample, SAMPLE) ? 'equal' : 'different'),
    rename: (users, model) => users.map((user) => ({ ...user, name: model.name })),
    values: () => VALUES,
    describeValues: (values) => (isDeepStrictEqual(values, VALUES) ? 'equal' : 'different'),
    attachment: (key) => currentCall().metadata[key],
    fail(message) {
      throw new JavaException('java.lang.IllegalStateException', message)
    },
  }
}

/** Commands of the Java peer, and its answers when it calls `nodeGreeter`. */
export const JAVA_CALLS = [
  ['hello node:2.0 键盘😀', 'node greets 键盘😀'],
  ['repeat node:2.0 ab', 'ababab'],
  ['add node:2.0 9007199254740993', '9007199254740995'],
  ['twice node:2.0 0.10', '0.20'],
  ['sample node:2.0', SAMPLE_TEXT],
  ['describe node:2.0', 'equal'],
  ['values node:2.0', VALUES_TEXT],
  ['describeValues node:2.0', 'equal'],
  ['rename node:2.0 Wang', '1:Wang:ADMIN'],
  ['attachment node:2.0 t1', 't1'],
  ['fail node:2.0 sold-out', 'threw java.lang.IllegalStateException: sold-out'],
]
