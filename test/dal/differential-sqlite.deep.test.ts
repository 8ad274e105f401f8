import { DEEP_TIMEOUT_MS, differential } from './differential.ts'

differential('sqlite', 40_000, { timeoutMs: DEEP_TIMEOUT_MS })
