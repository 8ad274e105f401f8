import { differential } from './differential.ts'
import { portability } from './portability.ts'

portability('mariadb')
differential('mariadb', 500)
