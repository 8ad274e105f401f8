import type { ExploredModel } from '../../sim/index.ts'
import { RegisterCluster } from './register-cluster.ts'
import type { Register, RegisterBug } from './register-types.ts'

/**
 * The smallest model, to begin with: node 0 keeps a register and copies it to the others, which only store it. It has
 * nothing to get right but this: nothing is told before it is durable, and nothing older replaces what is newer. With
 * a bug it shows how the simulator finds one.
 */
export function registerModel(bug: RegisterBug = 'none'): ExploredModel<Register> {
  return {
    name: bug === 'none' ? 'register' : `register-${bug.replaceAll(' ', '-')}`,
    about: 'a register on one node, with copies: the example',
    nodes: [2, 3],
    tickMs: 20,
    timeoutMs: 100,
    chaosMs: 3_000,
    recoveryMs: 2_000,
    messageTypes: ['copy', 'copied'],
    counters: ['backup behind', 'primary restarted'],
    probe: 'write',
    settings: () => ({ bug }),
    operation: (random) => (random.uint32() % 3 === 0 ? 'read' : 'write'),
    begin: (run) => new RegisterCluster(run),
    exploration: {
      nodes: 2,
      settings: { bug },
      operations: ['write', 'write', 'read'],
      bounds: { operations: 3, waits: 2, crashes: 1, copies: 1, breaks: 0 },
      interchangeable: false,
      goals: ['backup behind', 'primary restarted'],
    },
  }
}
