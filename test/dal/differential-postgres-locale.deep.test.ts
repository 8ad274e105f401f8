import { DEEP_TIMEOUT_MS, differential } from './differential.ts'

differential('postgres', 15_000, { timeoutMs: DEEP_TIMEOUT_MS, timeZone: 'Asia/Shanghai', locale: 'en-US' })
