import { differential } from './differential.ts'

const HOUR_MS = 3_600_000

differential('sqlite', 50_000, HOUR_MS)
differential('postgres', 25_000, HOUR_MS)
differential('mariadb', 25_000, HOUR_MS)
