import { localTime } from './local-time.ts'

localTime('mysql')
