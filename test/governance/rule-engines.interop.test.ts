import { describe } from 'vitest'
import { sharedConsul, sharedEtcd, sharedRedis } from '../interop/shared-engines.ts'
import { describeRuleEngine } from './rule-engine-contract.ts'

describe.each([
  ['Redis', sharedRedis],
  ['etcd', sharedEtcd],
  ['Consul', sharedConsul],
])('%s', (name, shared) => describeRuleEngine(name, shared))
