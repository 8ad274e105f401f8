import { differential } from './differential.ts'
import { portability } from './portability.ts'

portability('postgres')
differential('postgres', 500)
