import { Column, Entity, PrimaryGeneratedColumn } from 'typeorm'

@Entity('reports')
export class Report {
  @PrimaryGeneratedColumn() id!: number
  /** It is not unique on purpose: the schedule alone prevents a second report. */
  @Column('timestamptz') at!: Date
  @Column() paidOrders!: number
}
