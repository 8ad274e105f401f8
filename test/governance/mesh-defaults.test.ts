import { expect, it } from 'vitest'
import { TIMEOUT_MS } from '../../sim/models/mesh/mesh-options.ts'
import { MeshServer } from '../../sim/models/mesh/mesh-server.ts'
import { DEFAULT_POLICY } from '../../sim/models/mesh/scenarios.ts'
import { seededRandom, VirtualTime } from '../../sim/simulator/index.ts'
import { shareOf } from '../../src/governance/core/capacity/priority.ts'
import { BREAKER_DEFAULTS, RETRY_BUDGET_DEFAULTS } from '../../src/governance/core/index.ts'
import { BALANCER_DEFAULT, RETRIES_DEFAULT } from '../../src/governance/internal.ts'
import { CLIENT_DEFAULTS } from '../../src/rpc/client/index.ts'
import { SERVER_ADAPTIVE_DEFAULTS } from '../../src/rpc/server/index.ts'
import { VirtualPair } from '../rpc/virtual-pair.ts'

it('simulates the defaults of RPC clients and providers', () => {
  expect(TIMEOUT_MS).toBe(CLIENT_DEFAULTS.timeoutMs)
  expect(DEFAULT_POLICY).toMatchObject({
    balancer: BALANCER_DEFAULT,
    retries: RETRIES_DEFAULT,
    budget: RETRY_BUDGET_DEFAULTS,
    breaker: BREAKER_DEFAULTS,
    adaptive: SERVER_ADAPTIVE_DEFAULTS,
  })
})

it('lets a simulated server with the defaults admit as many calls as a real provider', async () => {
  const pair = new VirtualPair({ run() {} })
  await pair.soon(pair.client.service('s').run())
  const { limit } = pair.providers[0].governance[0].adaptive

  const server = new MeshServer(new VirtualTime(), seededRandom(1), DEFAULT_POLICY, {})
  const answers = []
  for (let i = 0; i <= shareOf(limit, 'normal'); i++)
    server.receive({ deadlineMs: TIMEOUT_MS, answer: (outcome) => answers.push(outcome) })
  expect(answers).toEqual(['refused'])
})
