import { differential } from './differential.ts'

const timeoutMs = 3_600_000

differential('sqlite', 40_000, { timeoutMs })
differential('postgres', 15_000, { timeoutMs })
differential('postgres', 15_000, { timeoutMs, timeZone: 'Asia/Shanghai', locale: 'en-US' })
differential('mariadb', 15_000, { timeoutMs })
differential('mysql', 15_000, { timeoutMs })
