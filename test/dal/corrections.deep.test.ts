import { corrections } from './corrections.ts'

corrections('sqlite')
corrections('mysql')
