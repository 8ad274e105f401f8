// node worker.js GUARD: on its parent's request, calls a function through the guard sequentially and reports the CPU
// time.
const GUARDS = {
  bare: async () => (fn) => fn(),
  'fenbu breaker': async () => {
    const { govern } = await import('fenbu/governance')
    const guard = govern({ breaker: {} })
    return (fn) => guard.run(fn)
  },
  'cockatiel breaker': async () => {
    const { circuitBreaker, handleAll, SamplingBreaker } = await import('cockatiel')
    const guard = circuitBreaker(handleAll, cockatielBreaker(SamplingBreaker))
    return (fn) => guard.execute(fn)
  },
  'opossum breaker': async () => {
    const { default: CircuitBreaker } = await import('opossum')
    const guard = new CircuitBreaker((fn) => fn(), { ...OPOSSUM_BREAKER, timeout: false })
    return (fn) => guard.fire(fn)
  },
  fenbu: async () => {
    const { govern } = await import('fenbu/governance')
    const guard = govern({
      shedding: {},
      breaker: { slowCallMs: 300 },
      limit: { type: 'token-bucket', perSecond: 10_000_000 },
      bulkhead: { maxConcurrent: 100 },
      adaptive: {},
      timeoutMs: TIMEOUT_MS,
      fallback: { type: 'value', value: 0 },
    })
    return (fn) => guard.run(fn)
  },
  cockatiel: async () => {
    const { bulkhead, circuitBreaker, fallback, handleAll, SamplingBreaker, TimeoutStrategy, timeout, wrap } =
      await import('cockatiel')
    const guard = wrap(
      fallback(handleAll, 0),
      circuitBreaker(handleAll, cockatielBreaker(SamplingBreaker)),
      bulkhead(100),
      timeout(TIMEOUT_MS, TimeoutStrategy.Aggressive),
    )
    return (fn) => guard.execute(fn)
  },
  opossum: async () => {
    const { default: CircuitBreaker } = await import('opossum')
    const guard = new CircuitBreaker((fn) => fn(), { ...OPOSSUM_BREAKER, timeout: TIMEOUT_MS, capacity: 100 })
    guard.fallback(() => 0)
    return (fn) => guard.fire(fn)
  },
}
const TIMEOUT_MS = 1_000
const OPOSSUM_BREAKER = { errorThresholdPercentage: 50, rollingCountTimeout: 10_000, volumeThreshold: 20 }

function cockatielBreaker(SamplingBreaker) {
  return {
    halfOpenAfter: 5_000,
    breaker: new SamplingBreaker({ threshold: 0.5, duration: 10_000, minimumRps: 2 }),
  }
}

const CALLS_BETWEEN_LOOKS = 100
const governed = await GUARDS[process.argv[2]]()
const answer = async () => 42

process.on('message', async ({ ms }) => {
  const startMs = performance.now()
  const cpuBefore = process.cpuUsage()
  let calls = 0
  while (performance.now() - startMs < ms)
    for (let i = 0; i < CALLS_BETWEEN_LOOKS; i++, calls++)
      if ((await governed(answer)) !== 42) throw new Error(`${process.argv[2]} gave a wrong answer`)
  const { user, system } = process.cpuUsage(cpuBefore)
  process.send({ calls, cpuNs: ((user + system) / calls) * 1000 })
})
process.on('disconnect', () => process.exit())
process.send({ ready: true })
