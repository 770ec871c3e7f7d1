using OrleansPbft.Client;

namespace OrleansPbft.ReplicatedGrains.Tests;

public sealed class OwnedFeedCostTests
{
    private const int Stalls = 100;

    public interface IStall : IReplicatedGrain, IGrainWithIntegerKey
    {
        Task Rent();
    }

    [Fact]
    public void An_owners_fill_reads_and_allocates_little_for_each_grain()
    {
        var replica = new CostedReplica(hasLedger: false, typeof(Stall));
        replica.Write([GrainCall.SetRoles($"{CostedReplica.Caller}", "ann", []).Encode()]);
        replica.Write([
            .. Enumerable.Range(0, Stalls).Select(static key => new GrainCall("Stall", $"{key}", "Rent", []).Encode()),
        ]);
        Scan();
        replica.Restart();

        var counts = replica.Measure(Stalls, Scan);

        Assert.InRange(counts.RowsRead, 2, 3.5);
        Assert.InRange(counts.AllocatedBytes, 1, 6500);

        void Scan() =>
            replica.Read(
                [GrainCall.ScanValues(["Stall/$fields"], seen: null, after: "").AsOwner(null).Encode()],
                CostedReplica.Caller
            );
    }

    [AllowRead(GrainData.Changes, OwnerOnly = true)]
    private sealed class Stall : ReplicatedGrain, IStall
    {
        private string _tenant = "";

        protected override IEnumerable<string> Owners => [_tenant];

        public Task Rent()
        {
            _tenant = CallerName!;
            return Task.CompletedTask;
        }
    }
}
