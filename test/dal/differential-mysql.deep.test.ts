import { DEEP_TIMEOUT_MS, differential } from './differential.ts'

differential('mysql', 15_000, { timeoutMs: DEEP_TIMEOUT_MS })
