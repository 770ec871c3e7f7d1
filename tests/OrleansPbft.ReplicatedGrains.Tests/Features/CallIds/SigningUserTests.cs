using Orleans.Concurrency;
using OrleansPbft.Client;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

public sealed class SigningUserTests
{
    private readonly ReplicatedGrainTester _tester = new(typeof(Petition));

    public interface IPetition : IReplicatedGrain, IGrainWithStringKey
    {
        Task<string> Sign(int resultChars);

        Task SignLater();

        [OneWay]
        Task Countersign();

        [ReadOnly]
        Task<string[]> GetSigners();
    }

    [Fact]
    public async Task The_grain_sees_the_user_s_name_and_roles()
    {
        var petition = _tester.EnrollSigningUser("ada@bank", "voter").GetGrain<IPetition>("a");

        Assert.Equal("xx", await petition.Sign(2));
        Assert.Equal(["ada@bank True"], await petition.GetSigners());
        Assert.Contains(
            "must end with @",
            Assert.Throws<PbftOperationException>(() => _tester.EnrollSigningUser("bob")).Message
        );
    }

    [Theory]
    [InlineData(-1, typeof(ArgumentOutOfRangeException))]
    [InlineData(200_000, typeof(PbftOperationException))]
    public async Task A_failure_undoes_the_call_and_spends_its_id(int resultChars, Type expected)
    {
        var petition = _tester.EnrollSigningUser("ada@bank").GetGrain<IPetition>("a");

        await Assert.ThrowsAsync(expected, () => petition.WithCallId("id").Sign(resultChars));
        await Assert.ThrowsAsync<PbftCallIdConflictException>(() => petition.WithCallId("id").Sign(1));
        Assert.Empty(await petition.GetSigners());
    }

    [Theory]
    [InlineData(false, "ada@bank True", HistoryNotes.None)]
    [InlineData(true, " False", HistoryNotes.CallerRevoked)]
    public async Task Queued_work_has_the_signer_s_rights_until_its_key_is_removed(
        bool isRemoved,
        string signer,
        HistoryNotes notes
    )
    {
        var ada = _tester.EnrollSigningUser("ada@bank", "voter");
        await ada.GetGrain<IPetition>("a").SignLater();
        _tester.Client = TestReplica.Authority;
        if (isRemoved)
            _tester.Run(GrainCall.RemoveRoles($"{ada.Id}"), isReadOnly: false);

        _tester.RunScheduledWork();

        Assert.Equal([signer], await _tester.GetGrain<IPetition>("later").GetSigners());
        var entry = (
            await _tester.GetHistoryAsync<IPetition>("later", cancellationToken: TestContext.Current.CancellationToken)
        ).Entries.Single();
        Assert.Equal((ada.Id, "relay@bank", notes), (entry.Caller!.Client, entry.Caller.RelayName, entry.Notes));
    }

    [KeepHistory]
    [AllowRead(GrainData.History)]
    public sealed class Petition : ReplicatedGrain, IPetition
    {
        private readonly List<string> _signers = [];

        public Task<string> Sign(int resultChars)
        {
            _signers.Add($"{CallerName} {IsInRole("voter")}");
            ArgumentOutOfRangeException.ThrowIfNegative(resultChars);
            return Task.FromResult(new string('x', resultChars));
        }

        public Task SignLater() => GrainFactory.GetGrain<IPetition>("later").Countersign();

        public Task Countersign() => Sign(0);

        public Task<string[]> GetSigners() => Task.FromResult(_signers.ToArray());
    }
}
