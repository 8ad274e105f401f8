import { localTime } from './local-time.ts'
import { ordinarySql } from './ordinary-sql.ts'
import { retiredPeriods } from './retired-periods.ts'

localTime('mysql')
ordinarySql('mysql')
ordinarySql('postgres')
retiredPeriods('mysql')
retiredPeriods('mariadb')
