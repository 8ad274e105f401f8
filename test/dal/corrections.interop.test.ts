import { corrections } from './corrections.ts'

corrections('postgres')
corrections('mariadb')
