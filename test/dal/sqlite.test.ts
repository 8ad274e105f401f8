import { differential } from './differential.ts'
import { portability } from './portability.ts'

portability('sqlite')
differential('sqlite', 1_000)
