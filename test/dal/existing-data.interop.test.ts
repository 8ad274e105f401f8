import { localTime } from './local-time.ts'
import { ordinarySql } from './ordinary-sql.ts'
import { retiredPeriods } from './retired-periods.ts'

localTime('sqlite')
localTime('postgres')
localTime('mariadb')
ordinarySql('mariadb')
retiredPeriods('postgres')
