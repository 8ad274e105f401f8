import type { ExploredModel } from '../../simulator/index.ts'
import { RegisterCluster } from './register-cluster.ts'
import type { Register, RegisterBug } from './register-types.ts'

/**
 * The smallest model, as an example: a primary-backup register. It has two rules: acknowledge only what is durable, and
 * never replace a newer version with an older one. `bug` breaks one of them, to show how the simulator finds it.
 */
export function registerModel(bug: RegisterBug = 'none'): ExploredModel<Register> {
  return {
    name: bug === 'none' ? 'register' : `register-${bug.replaceAll(' ', '-')}`,
    about: 'a primary-backup register (the example model)',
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
