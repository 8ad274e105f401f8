import { below, chance, type Model } from '../../simulator/index.ts'
import { SagaCluster } from './saga-cluster.ts'
import type { SagaTypes } from './saga-types.ts'

const STEPS_MAX = 4
/** More than there are providers. */
const PROVIDERS = 12
/** Longer than the age at which a transaction counts as abandoned. */
const PAUSE_MS_MAX = 800
const SHARES = {
  'taken over': 0.6,
  'decision resent': 0.8,
  'duplicate call': 0.7,
  'too late': 0.3,
  'empty compensation': 0.9,
  'pivot found committed': 0.2,
  'pivot fenced': 0.1,
}

export const sagaModel: Model<SagaTypes> = sagasWith(
  'saga',
  'sagas: any live process compensates the steps if one fails',
  false,
)

export const tccModel: Model<SagaTypes> = sagasWith('tcc', 'TCC: try, then confirm or cancel', true)

function sagasWith(name: string, about: string, hasConfirm: boolean): Model<SagaTypes> {
  return {
    name,
    about,
    nodes: [3, 4, 5],
    tickMs: 20,
    timeoutMs: 200,
    chaosMs: 3_000,
    recoveryMs: 10_000,
    messageTypes: ['ask', 'reply', 'call', 'resolve', 'called'],
    counters: Object.keys(SHARES),
    quota: { eventsPerRun: 2_000, shares: SHARES },
    probe: { providers: [0, 1], pivot: 0 },
    settings: () => ({ hasConfirm }),
    operation(random) {
      const providers: number[] = []
      for (let left = 1 + below(random, STEPS_MAX); left > 0; left--) providers.push(below(random, PROVIDERS))
      const pivot = chance(random, 0.7) && {
        pivot: below(random, PROVIDERS),
        skipsPivot: chance(random, 0.2),
      }
      const failure = chance(random, 0.2) && { impossible: below(random, providers.length + 1) }
      const pause = chance(random, 0.1) && { pauseMs: below(random, PAUSE_MS_MAX) }
      return { providers, ...pivot, ...failure, ...pause }
    },
    begin: (run) => new SagaCluster(run),
  }
}
