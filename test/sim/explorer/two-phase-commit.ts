import { type ExploredSystem, renamingsOf } from '../../../sim/simulator/index.ts'

type Manager = 'working' | 'prepared' | 'committed' | 'aborted'

/** The variables of the specification `TwoPhase` (Gray and Lamport, Consensus on Transaction Commit, §3). */
interface State {
  readonly managers: readonly Manager[]
  readonly coordinator: 'init' | 'committed' | 'aborted'
  /** Managers whose "prepared" has arrived. */
  readonly heard: readonly boolean[]
  /** Messages are never lost and never removed; "prepared" of each manager, then the coordinator's decision. */
  readonly sent: readonly boolean[]
}

interface Action {
  readonly type: 'prepare' | 'give up' | 'hear' | 'commit' | 'abort' | 'obey'
  readonly manager: number
}

/**
 * Textbook two-phase commit as its specification has it, action by action: not the code that ships, but a graph whose
 * size others have published.
 */
export function twoPhaseCommit(managers: number, symmetric = false): ExploredSystem<State, Action> {
  const all = Array.from({ length: managers }, (_, i) => i)
  const renamings = symmetric ? renamingsOf(managers) : [all]
  return {
    starts: [
      {
        managers: all.map(() => 'working'),
        coordinator: 'init',
        heard: all.map(() => false),
        sent: all.map(() => false),
      },
    ],
    actions: (state) => [
      ...all.flatMap((manager) => actionsOf(state, manager)),
      ...(state.coordinator === 'init' ? [{ type: 'abort', manager: 0 } as const] : []),
      ...(state.coordinator === 'init' && state.heard.every(Boolean)
        ? [{ type: 'commit', manager: 0 } as const]
        : []),
    ],
    next: (state, { type, manager }) => {
      switch (type) {
        case 'prepare':
          return { ...withManager(state, manager, 'prepared'), sent: state.sent.with(manager, true) }
        case 'give up':
          return withManager(state, manager, 'aborted')
        case 'hear':
          return { ...state, heard: state.heard.with(manager, true) }
        case 'commit':
          return { ...state, coordinator: 'committed' }
        case 'abort':
          return { ...state, coordinator: 'aborted' }
        case 'obey':
          return withManager(state, manager, state.coordinator as Manager)
      }
    },
    fingerprint: ({ managers, coordinator, heard, sent }, into, renaming) => {
      into.text(coordinator)
      for (const place of all) {
        const manager = renaming.indexOf(place)
        into.text(managers[manager]!)
        into.number((heard[manager] ? 1 : 0) + (sent[manager] ? 2 : 0))
      }
    },
    renamings: () => renamings,
    violation: ({ managers }) =>
      managers.includes('committed') && managers.includes('aborted')
        ? 'one manager committed, another aborted'
        : undefined,
    goals: {
      'all commit': (state) => state.managers.every((manager) => manager === 'committed'),
      'all abort': (state) => state.managers.every((manager) => manager === 'aborted'),
    },
    describe: ({ action: { type, manager } }) =>
      type === 'commit' || type === 'abort' ? `the coordinator decides: ${type}` : `${type}: ${manager}`,
  }
}

function actionsOf({ managers, coordinator, heard, sent }: State, manager: number): Action[] {
  const actions: Action[] = []
  if (managers[manager] === 'working')
    actions.push({ type: 'prepare', manager }, { type: 'give up', manager })
  if (coordinator === 'init' && sent[manager] && !heard[manager]) actions.push({ type: 'hear', manager })
  if (coordinator !== 'init' && managers[manager] !== coordinator) actions.push({ type: 'obey', manager })
  return actions
}

function withManager(state: State, manager: number, now: Manager): State {
  return { ...state, managers: state.managers.with(manager, now) }
}
