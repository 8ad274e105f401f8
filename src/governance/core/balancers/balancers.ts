import { invalidOption } from '../../../platform/base/index.ts'
import type { Member } from '../member.ts'
import type { Balancer } from './balancer.ts'
import { ConsistentHashBalancer } from './consistent-hash.ts'
import { LeastActiveBalancer } from './least-active.ts'
import { PowerOfTwoBalancer } from './power-of-two.ts'
import { RandomBalancer } from './random.ts'
import { RoundRobinBalancer } from './round-robin.ts'

export const BALANCER_NAMES = ['p2c', 'round-robin', 'random', 'least-active', 'consistent-hash'] as const
export type BalancerName = (typeof BALANCER_NAMES)[number]

export const BALANCER_DEFAULT: BalancerName = 'p2c'

export function makeBalancer<Choice extends Member>(name: BalancerName): Balancer<Choice> {
  switch (name) {
    case 'p2c':
      return new PowerOfTwoBalancer<Choice>()
    case 'round-robin':
      return new RoundRobinBalancer<Choice>()
    case 'random':
      return new RandomBalancer<Choice>()
    case 'least-active':
      return new LeastActiveBalancer<Choice>()
    case 'consistent-hash':
      return new ConsistentHashBalancer<Choice>()
    default:
      throw invalidOption('makeBalancer', 'name', name, BALANCER_NAMES.join(', '))
  }
}
