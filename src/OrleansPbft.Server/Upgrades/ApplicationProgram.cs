namespace OrleansPbft.Server;

/// <summary>The application code that this process's replicas execute.</summary>
internal sealed class ApplicationProgram(IServiceProvider provider, IReplicatedService[] services)
{
    public const string CannotRestore =
        "The build's services cannot restore the state. The build needs the same services as the build that wrote the state.";

    /// <summary>Computes the identity, which is empty unless the services run grains.</summary>
    public ProgramIdentity Identify() => IGrainsModule.Deployed?.Identify(provider, services) ?? new([]);

    /// <summary>Reads every grain in a saved state with this code.</summary>
    /// <returns>A sentence for each kind of stored data that this code cannot read, and would therefore lose.</returns>
    public IReadOnlyList<string> FindLosses(StateSnapshot state)
    {
        List<string> losses = [];
        foreach (var (service, table) in services.Zip(state.OpenTables().Skip(1))) // table 0 has the sessions
        {
            if (service is IEndorsedService endorsed)
                losses.AddRange(endorsed.FindLosses(table));
        }

        return losses;
    }

    /// <summary>Like <see cref="FindLosses"/>, for an upgrade whose removals are not approved yet.</summary>
    public UpgradePreview Preview(StateSnapshot state)
    {
        var found = new UpgradePreview([], [], []);
        foreach (var (service, table) in services.Zip(state.OpenTables().Skip(1)))
        {
            var next = (service as IUpgradePreview)?.Preview(table)
                ?? new([.. (service as IEndorsedService)?.FindLosses(table) ?? []], [], []);
            found = new(
                [.. found.Losses, .. next.Losses],
                [.. found.Removals, .. next.Removals],
                [.. found.Work, .. next.Work]
            )
            {
                Pasts = found.Pasts.Concat(next.Pasts).ToDictionary(),
            };
        }

        return found;
    }
}
