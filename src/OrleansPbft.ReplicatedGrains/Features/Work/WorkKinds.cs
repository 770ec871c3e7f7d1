namespace OrleansPbft.ReplicatedGrains;

/// <summary>What each kind of <see cref="ScheduledWork"/> does with the classes of the application.</summary>
internal static class WorkKinds
{
    /// <summary>Runs the work, which has no result. If it throws, it has changed nothing.</summary>
    public static void RunIn(this ScheduledWork work, GrainTransaction transaction)
    {
        Action run = work switch
        {
            Reminder reminder => () => Remind(reminder, transaction),
            OneWayCall call => () => transaction.RunOneWay(call),
            StreamItem item => () => new StreamReceiver(item).Run(transaction),
            OutboxCallback callback => () =>
                transaction.RunCallback(sender: null, grain => OutboxAnswers.Deliver(grain, callback)),
            IndexFill fill => () => IndexScans.Run(fill, transaction),
            IndexDrop drop => () => IndexScans.Run(drop, transaction.Call!),
            MetadataJoin scan => () => JoinedRowFeature.Run(scan, transaction.Call!),
            OwnerFill fill when OwnerIndexScan.Runs(fill) => () => OwnerIndexScan.Run(fill, transaction),
            OwnerFill fill => () => OwnerScan.Run(fill, transaction),
            MigrationScan scan => () => new MigrationSlice(scan).Run(transaction),
        };
        transaction.Begin(work);
        run();
    }

    /// <summary>Describes why the current classes cannot run the work; null if they can.</summary>
    public static string? FindLoss(this ScheduledWork work, StoredStateCheck check) =>
        work switch
        {
            Reminder reminder => check.FindLoss(reminder),
            OneWayCall call => check.FindLoss(call.Path, grain =>
            {
                grain.Get(call.Name).Method.ReadArguments(call.Args, check.Reader);
            }),
            StreamItem item => new StreamReceiver(item).FindLoss(check),
            OutboxCallback callback => check.FindLoss(callback.Path, grain =>
                OutboxFeature.ReadAnswers(check, grain, callback.Name, callback.Answers)
            ),
            GrainScan => null,
        };

    private static void Remind(Reminder reminder, GrainTransaction transaction)
    {
        if (transaction.IsStateFull && !transaction.Classes.Resolve(reminder.Path).Class.RemindsWhenFull)
            throw transaction.StateIsFull();
        transaction.RunCallback(sender: null, grain =>
        {
            var period = reminder.Period == 0 ? Timeout.InfiniteTimeSpan : TimeSpan.FromMicroseconds(reminder.Period);
            TickStatus status = new(
                new Instant(reminder.First).ToDateTimeOffset().UtcDateTime,
                period,
                transaction.Now.UtcDateTime
            );
            return ((IRemindable)grain.Instance).ReceiveReminder(reminder.Name, status, CancellationToken.None);
        });
    }
}
