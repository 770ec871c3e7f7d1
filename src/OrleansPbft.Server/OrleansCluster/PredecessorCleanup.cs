namespace OrleansPbft.Server;

/// <summary>
/// Marks the silos that ran earlier at this silo's address as dead in Orleans' membership table, before this silo joins.
/// </summary>
/// <remarks>
/// Orleans 10.4.2 tries the same, but only once. If another silo changes the table at that moment, which is likely when
/// all silos restart together, the old row stays active until the table is next refreshed, by default after a minute.
/// No other silo can join meanwhile, because a joining silo must reach every active silo.
/// </remarks>
internal sealed class PredecessorCleanup(
    ILocalSiloDetails local,
    IOptions<EndpointOptions> endpoints,
    IMembershipTable? table = null,
    SiloApplication? application = null
) : LifecycleService
{
    public override async Task StartingAsync(CancellationToken cancellationToken)
    {
        if (table is null || application is { HasReplicasInOrleansCluster: false })
            return;
        var read = await OpenAsync(table, cancellationToken);
        // A dead row counts too, because its silo may only be paused.
        if (read.Members.Any(row => row.Item1.SiloAddress.Endpoint.Equals(local.SiloAddress.Endpoint)))
            RequireFreePort();
        while (read.Members.FirstOrDefault(row => IsLivePredecessor(row.Item1)) is var (entry, etag))
        {
            // The write fails only if another silo's write has succeeded, so there is no need to wait before the next try.
            entry.Status = SiloStatus.Dead;
            await table.UpdateRowAsync(entry, etag, read.Version.Next(), cancellationToken);
            read = await table.ReadAllAsync(cancellationToken);
        }
    }

    private static async Task<MembershipTableData> OpenAsync(
        IMembershipTable table,
        CancellationToken cancellationToken
    )
    {
        try
        {
            await table.InitializeMembershipTableAsync(tryInitTableVersion: true, cancellationToken);
            return await table.ReadAllAsync(cancellationToken);
        }
        catch (Exception failure) when (!cancellationToken.IsCancellationRequested) // a provider can throw anything
        {
            throw new CannotJoinException(
                $"The list of this cluster's silos cannot be read: {failure.Message.TrimEnd('.')}. "
                    + "Make Orleans' membership table available, and start this silo again.",
                failure
            );
        }
    }

    /// <summary>
    /// Makes sure that the predecessor has ended. Orleans would share the port with a running silo, and declare that
    /// silo dead. Dialling the port would prove nothing, because a service mesh's proxy accepts any connection.
    /// </summary>
    private void RequireFreePort()
    {
        var address = endpoints.Value.SiloListeningEndpoint ?? local.SiloAddress.Endpoint;
        using var socket = new Socket(address.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            socket.Bind(address);
        }
        catch (SocketException taken) when (taken.SocketErrorCode == SocketError.AddressAlreadyInUse)
        {
            throw new CannotJoinException(
                $"This silo seems to run already: another program uses its port {address.Port}. Stop that program first.",
                taken
            );
        }
    }

    private bool IsLivePredecessor(MembershipEntry entry) =>
        entry.Status != SiloStatus.Dead && entry.SiloAddress.IsPredecessorOf(local.SiloAddress);
}
