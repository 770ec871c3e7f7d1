namespace OrleansPbft.ReplicatedGrains;

/// <summary>Moves the <see cref="GrainMetadata"/> of small grains into their records' rows, as calls or a scan reach them.</summary>
internal sealed class JoinedRowFeature : CheckedFeature
{
    public override bool IsOutdated(
        ServiceState state,
        GrainClasses classes,
        RemovalConsent removals,
        GrainFormat format
    ) => LacksScan(state, classes, format) && classes.All.Any(grain => FindLast(state, grain) is not null);

    public override void Reconcile(RunningCall call)
    {
        if (!LacksScan(call.State, call.Classes, call.Format))
            return;
        call.State.Put(Formats.Boolean, MetadataJoin.BegunKey, true);
        var now = call.Ordered!.Context.Timestamp.Microseconds;
        foreach (var grain in call.Classes.All)
        {
            if (FindLast(call.State, grain) is not { } last)
                continue;
            new WorkStore(call.State).Add(
                new MetadataJoin(grain.Name, Key: "", "metadata", now) { Prefix = PrefixOf(grain), Last = last }
            );
            call.Ordered.Effects |= OperationEffects.Scheduled;
        }
    }

    public override void OnSaved(GrainActivation grain, Invocation call)
    {
        if (grain.Transaction is not { Format.JoinsRows: true, State: var state })
            return;
        if (grain.Record.Members is [] && (grain.Exists || grain.HasPublished))
            new EventLog(state, grain.Path.Name).ReleaseMarker(grain.Path.Key);
        else if (grain.HasPublished || (grain.Record.HasChanged && HasMetadata(grain.Class)))
            new GrainMetadata(state, grain.Path).Join();
    }

    public override bool TryImport(GrainImport import, RowKind kind, string key, ReadOnlyMemory<byte> value) =>
        kind.Prefix == WorkStore.ByTime && GrainImport.IsOfType(value, MetadataJoin.Kind);

    public static void Run(MetadataJoin scan, RunningCall call)
    {
        var next = scan.VisitSlice(call, [scan.Prefix], key =>
        {
            new GrainMetadata(call.State, new(scan.Grain, key)).Join();
            return (key.Length + 128, Steps: 0); // with room for the joined row
        });
        if (next is not null)
            new WorkStore(call.State).Add(next);
    }

    private static bool HasMetadata(GrainClass grain) => grain.History is not null || grain.Indexes is not [];

    private static bool LacksScan(ServiceState state, GrainClasses classes, GrainFormat format) =>
        format.JoinsRows && classes.All.Any(HasMetadata) && !state.Contains(MetadataJoin.BegunKey);

    private static string PrefixOf(GrainClass grain) => GrainMetadata.KeyOf(new(grain.Name, ""));

    private static string? FindLast(ServiceState state, GrainClass grain) =>
        state.Keys(PrefixOf(grain), isDescending: true).FirstOrDefault();
}
