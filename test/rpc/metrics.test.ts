import { expect, it } from 'vitest'
import { expose } from '../../src/platform/telemetry/index.ts'
import { FenbuError, type MetricSource, prometheusText } from '../../src/rpc/index.ts'
import { callFrom, gate, MemoryRegistry, serve } from './fixture.ts'
import { type Family, parsePrometheus } from './prometheus-text.ts'

it('/metrics reports calls by service, method and code, with their durations', async () => {
  const registry = new MemoryRegistry()
  const server = await serve(registry, { http: {}, onHandlerFailure: () => {} })
  await server.provide('order', {
    buy: () => 'ok',
    fail: () => {
      throw new FenbuError('SHOP_BROKEN', 'unknown', 'broken')
    },
    secret: () => {
      throw new Error('secret')
    },
    odd: () => () => 'a function cannot cross',
  })
  const client = callFrom(registry)
  for (let i = 0; i < 3; i++) await client.invoke('order', 'buy')
  await client.invoke('order', 'fail').catch(() => {})
  await client.invoke('order', 'secret').catch(() => {})
  const url = `http://127.0.0.1:${server.httpAddress!.port}`
  await client.invoke('order', 'odd').catch(() => {})
  await fetch(`${url}/order/odd`, { method: 'POST' })
  await fetch(`${url}/order/nothing`, { method: 'POST' })
  const response = await fetch(`${url}/metrics`)
  expect(response.headers.get('content-type')).toBe('text/plain; version=0.0.4; charset=utf-8')
  const families = parsePrometheus(await response.text())
  const durations = families.get('fenbu_rpc_server_call_duration_seconds')!
  const of = (method: string, code: string): string =>
    `service="order",group="default",version="1.0.0",method="${method}",code="${code}"`
  expect(durations.type).toBe('histogram')
  const counted = (labels: string): number | undefined =>
    durations.samples.get(`fenbu_rpc_server_call_duration_seconds_count{${labels}}`)
  expect(counted(of('buy', 'OK'))).toBe(3)
  expect(counted(of('fail', 'SHOP_BROKEN'))).toBe(1)
  expect(counted(of('secret', 'RPC_INTERNAL'))).toBe(1)
  expect(counted(of('odd', 'RPC_VALUE_UNENCODABLE'))).toBe(2)
  const buckets = [...durations.samples]
    .filter(([name]) => name.includes('_bucket') && name.includes(of('buy', 'OK')))
    .map(([, count]) => count)
  expect(buckets).toEqual([...buckets].sort((a, b) => a - b))
  expect(buckets.at(-1)).toBe(3)
  expect(families.get('fenbu_rpc_server_refused_calls_total')!.samples).toEqual(
    new Map([['fenbu_rpc_server_refused_calls_total{code="RPC_NO_SUCH_METHOD"}', 1]]),
  )
  expect(
    families.get('fenbu_rpc_server_connections')!.samples.get('fenbu_rpc_server_connections{protocol="rpc"}'),
  ).toBe(1)
  expect(
    families.get('fenbu_rpc_server_calls_in_flight')!.samples.get('fenbu_rpc_server_calls_in_flight'),
  ).toBe(0)
})

it('a method counts a bounded number of codes, however many its handler makes up', async () => {
  const registry = new MemoryRegistry()
  const server = await serve(registry, { http: {} })
  let made = 0
  await server.provide('s', {
    fail: () => {
      throw new FenbuError(`MADE_${made++}`, 'unknown', 'x')
    },
  })
  const client = callFrom(registry)
  for (let i = 0; i < 100; i++) await client.invoke('s', 'fail').catch(() => {})
  const text = await (await fetch(`http://127.0.0.1:${server.httpAddress!.port}/metrics`)).text()
  const counts = [...parsePrometheus(text).get('fenbu_rpc_server_call_duration_seconds')!.samples].filter(
    ([name]) => name.startsWith('fenbu_rpc_server_call_duration_seconds_count'),
  )
  expect(counts.length).toBeLessThanOrEqual(34)
  expect(counts.reduce((sum, [, count]) => sum + count, 0)).toBe(100)
})

it('labels and help say what they were given, whatever is in it', () => {
  const text = expose([
    {
      name: 'a',
      help: 'one\ntwo \\',
      type: 'gauge',
      samples: [{ labels: { name: 'x"y\\z\n,}' }, value: 1.5 }],
    },
    { name: 'b', help: 'none', type: 'gauge', samples: [{ labels: {}, value: Number.POSITIVE_INFINITY }] },
  ])
  expect(text).toBe(
    '# HELP a one\\ntwo \\\\\n# TYPE a gauge\na{name="x\\"y\\\\z\\n,}"} 1.5\n# HELP b none\n# TYPE b gauge\nb +Inf\n',
  )
  expect(parsePrometheus(text).size).toBe(2)
})

const S = 'service="s",group="default"'

/** The value of one sample of a family without histogram. */
function sampleOf(
  families: ReadonlyMap<string, Family>,
  name: string,
  labels: string = '',
): number | undefined {
  return families.get(name)?.samples.get(labels === '' ? name : `${name}{${labels}}`)
}

it('a client reports call results, retries and avoided instances', async () => {
  const registry = new MemoryRegistry()
  const elsewhere = await serve(undefined)
  await elsewhere.provide('other', { a: () => 1 })
  registry.list('s', elsewhere.address)
  const server = await serve(registry, { onHandlerFailure: () => {} })
  await server.provide('s', { a: () => 'found', fail: () => Promise.reject(new Error('x')) })
  const client = callFrom(registry)
  const options = { loadBalance: 'round-robin', breaker: { minCalls: 2, openMs: 60_000 } } as const
  const s = client.service<{ a(): Promise<string>; fail(): Promise<string> }>('s', options)
  for (let i = 0; i < 2; i++) expect(await s.a()).toBe('found')
  const codes = []
  for (let i = 0; i < 4; i++) codes.push(await s.fail().catch(({ code }) => code))
  // Once its breaker is open, only the instance without the service is left.
  expect(codes).toEqual(['RPC_INTERNAL', 'RPC_INTERNAL', 'RPC_NO_SUCH_SERVICE', 'RPC_NO_SUCH_SERVICE'])
  const families = parsePrometheus(prometheusText(client.metrics))
  const calls = (method: string, code: string): number | undefined =>
    families
      .get('fenbu_rpc_client_call_duration_seconds')!
      .samples.get(`fenbu_rpc_client_call_duration_seconds_count{${S},method="${method}",code="${code}"}`)
  expect(calls('a', 'OK')).toBe(2)
  expect(calls('fail', 'RPC_INTERNAL')).toBe(2)
  expect(sampleOf(families, 'fenbu_rpc_client_retries_total', `${S},method="a"`)).toBe(1)
  const instance = `${S},method="fail",instance="instance-2"`
  const states = ['closed', 'half-open', 'open'].map((state) =>
    sampleOf(families, 'fenbu_rpc_client_breakers', `${instance},state="${state}"`),
  )
  expect(states).toEqual([0, 0, 1])
  expect(
    sampleOf(families, 'fenbu_rpc_client_breakers', `${S},method="a",instance="listed-1",state="closed"`),
  ).toBe(1)
  expect(sampleOf(families, 'fenbu_rpc_client_breaker_openings_total', instance)).toBe(1)
  expect(sampleOf(families, 'fenbu_rpc_client_instances', `${S},state="available"`)).toBe(2)
  expect(sampleOf(families, 'fenbu_rpc_client_channels', 'state="connected"')).toBe(2)
  expect(sampleOf(families, 'fenbu_rpc_client_retry_budget', `${S},method="a"`)).toBeGreaterThan(0)
  expect(sampleOf(families, 'fenbu_rpc_client_attempts_in_flight', `${S},instance="instance-2"`)).toBe(0)
})

it('both sides report what limits and bulkheads admitted and rejected', async () => {
  const registry = new MemoryRegistry()
  const server = await serve(registry, { http: {} })
  const open = gate()
  await server.provide(
    's',
    { a: () => 1, wait: () => open.opened },
    { limit: { type: 'token-bucket', perSecond: 1, burst: 3 }, bulkhead: { maxConcurrent: 1, maxQueued: 0 } },
  )
  const client = callFrom(registry)
  const s = client.service<{ a(): Promise<number>; wait(): Promise<void> }>('s', {
    retries: 0,
    methods: {
      a: {
        limit: { type: 'token-bucket', perSecond: 1, burst: 2 },
        fallback: { type: 'value', value: 0 },
      },
      wait: { bulkhead: { maxConcurrent: 1, maxQueued: 0 } },
    },
  })
  const waiting = s.wait()
  await expect.poll(() => server.inFlight).toBe(1)
  await expect(s.wait()).rejects.toThrow(expect.objectContaining({ code: 'GOVERNANCE_BULKHEAD_FULL' }))
  // Two calls pass the client's limit and are rejected by the provider's bulkhead; the third does not pass.
  for (let i = 0; i < 3; i++) expect(await s.a()).toBe(0)
  const ours = parsePrometheus(prometheusText(client.metrics))
  const theirs = parsePrometheus(
    await (await fetch(`http://127.0.0.1:${server.httpAddress!.port}/metrics`)).text(),
  )
  const ofClient = (name: string, labels: string): number | undefined =>
    sampleOf(ours, `fenbu_rpc_client_${name}`, `${S},${labels}`)
  const ofServer = (name: string, labels: string): number | undefined =>
    sampleOf(theirs, `fenbu_rpc_server_${name}`, `${S},${labels}`)
  const expected: readonly [typeof ofClient, name: string, labels: string, value: number][] = [
    [ofClient, 'limit_calls_total', 'method="a",result="admitted"', 2],
    [ofClient, 'limit_calls_total', 'method="a",result="refused"', 1],
    [ofClient, 'degraded_calls_total', 'method="a",how="fallback"', 3],
    [ofClient, 'bulkhead_calls_total', 'method="wait",result="admitted"', 1],
    [ofClient, 'bulkhead_calls_total', 'method="wait",result="refused"', 1],
    [ofClient, 'bulkhead_calls', 'method="wait",state="running"', 1],
    [ofServer, 'limit_calls_total', 'method="wait",result="admitted"', 1],
    [ofServer, 'limit_calls_total', 'method="a",result="admitted"', 2],
    [ofServer, 'bulkhead_refused_calls_total', 'method="a"', 2],
    [ofServer, 'bulkhead_calls', 'method="wait",state="running"', 1],
    [ofServer, 'shed_calls_total', 'method="a"', 0],
  ]
  for (const [side, name, labels, value] of expected)
    expect(side(name, labels), `${name} ${labels}`).toBe(value)
  expect(ofServer('adaptive_limit', 'method="a"')).toBeGreaterThan(0)
  expect(ofServer('adaptive_in_flight', 'method="wait"')).toBe(1)
  open.open()
  await waiting
})

it('open streams are counted at both ends, until they end', async () => {
  const registry = new MemoryRegistry()
  const server = await serve(registry)
  const goOn = gate()
  await server.provide('s', {
    async *count() {
      yield 1
      await goOn.opened
    },
  })
  const client = callFrom(registry)
  const streams = (): readonly (number | undefined)[] => {
    const families = parsePrometheus(prometheusText(client.metrics, server.metrics))
    return ['client', 'server'].map((side) => sampleOf(families, `fenbu_rpc_${side}_streams`))
  }
  for await (const message of client.invoke('s', 'count')) {
    expect([message, ...streams()]).toEqual([1, 1, 1])
    goOn.open()
  }
  await expect.poll(streams).toEqual([0, 0])
})

it('one page shows clients and servers of a process, and sums up what has the same labels', async () => {
  const registry = new MemoryRegistry()
  const clients = [callFrom(registry), callFrom(registry)]
  const server = await serve(registry, { http: {}, metrics: clients.map(({ metrics }) => metrics) })
  await server.provide('s', { a: () => 1 })
  for (const client of clients) {
    await client.invoke('s', 'a')
    // Another set of options is another target with the same labels.
    await client.invoke('s', 'a', [], { retries: 0 })
  }
  const text = await (await fetch(`http://127.0.0.1:${server.httpAddress!.port}/metrics`)).text()
  const families = parsePrometheus(text)
  const name = 'fenbu_rpc_client_call_duration_seconds'
  expect(families.get(name)!.samples.get(`${name}_count{${S},method="a",code="OK"}`)).toBe(4)
  expect(families.has('fenbu_rpc_server_call_duration_seconds')).toBe(true)
})

it('unknown names above the limit are summed as OTHER, and provided ones are not', async () => {
  const registry = new MemoryRegistry()
  const server = await serve(registry)
  await server.provide('s', { a: () => 1 })
  const client = callFrom(registry)
  for (let i = 0; i < 600; i++) await client.invoke('s', `made-up-${i}`).catch(() => {})
  await client.invoke('s', 'a')
  const families = parsePrometheus(prometheusText(client.metrics))
  for (const { samples } of families.values()) expect(samples.size).toBeLessThanOrEqual(502 * 17)
  const name = 'fenbu_rpc_client_call_duration_seconds'
  const { samples } = families.get(name)!
  const counts = [...samples].filter(([key]) => key.startsWith(`${name}_count`))
  expect(counts.length).toBeLessThanOrEqual(501)
  expect(counts.reduce((sum, [, count]) => sum + count, 0)).toBe(601)
  expect(samples.get(`${name}_count{${S},method="a",code="OK"}`)).toBe(1)
  const other = 'service="OTHER",group="OTHER",method="OTHER",code="RPC_NO_SUCH_METHOD"'
  expect(samples.get(`${name}_count{${other}}`)).toBeGreaterThan(0)
})

it('takes sources of metrics only, and shows those of the application as they are', async () => {
  await expect(serve(undefined, { metrics: ['no'] as never })).rejects.toThrow(
    'a list of sources, such as [client.metrics]',
  )
  const own: MetricSource = () => [
    { name: 'shop_orders_total', help: 'Orders.', type: 'counter', samples: [{ labels: {}, value: 3 }] },
  ]
  expect(prometheusText(own)).toBe(
    '# HELP shop_orders_total Orders.\n# TYPE shop_orders_total counter\nshop_orders_total 3\n',
  )
})
