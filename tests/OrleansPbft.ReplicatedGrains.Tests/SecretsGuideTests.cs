using System.Globalization;
using Microsoft.AspNetCore.Authorization;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>Runs the code of docs/guides/erasure.md#keep-a-secret-outside and #take-sealed-bids.</summary>
public sealed class SecretsGuideTests
{
    private readonly ReplicatedGrainTester _grains = new(typeof(Tender), typeof(Attestation));

    [Fact]
    public async Task A_bid_opens_only_after_the_deadline_and_only_as_it_was_made()
    {
        var client = SignIn("ada@bank-a", "seller");
        var tender = client.GetGrain<ITender>("lot-7");
        await tender.Open(_grains.Time.AddHours(1));

        var salt = Commitment.NewSalt(); // save it with the amount, before you bid
        var bid = Commitment.Create(salt, tender, "ada@bank-a", "1200");
        await tender.Bid(bid);

        await Assert.ThrowsAsync<InvalidOperationException>(() => tender.Reveal(1200, salt));
        SignIn("eve@bank-b");
        await tender.Bid(bid);
        _grains.Time = _grains.Time.AddHours(2);
        await Assert.ThrowsAsync<InvalidOperationException>(() => tender.Bid(bid));
        await Assert.ThrowsAsync<ArgumentException>(() => tender.Reveal(1200, salt)); // a copy is useless
        SignIn("ada@bank-a");
        await Assert.ThrowsAsync<ArgumentException>(() => tender.Reveal(1100, salt));
        Assert.Null(await tender.GetLeader());

        if (await tender.IsClosed())
            await tender.Reveal(1200, salt);

        Assert.Equal("ada@bank-a", await tender.GetLeader());
        _grains.Time = _grains.Time.AddDays(1);
        await Assert.ThrowsAsync<InvalidOperationException>(() => tender.Reveal(1200, salt));
    }

    [Fact]
    public async Task A_document_is_checked_without_sending_it()
    {
        var client = SignIn("ada@bank-a");
        var file = new byte[1 << 20]; // more than a call could carry

        var contract = client.GetGrain<IAttestation>("contract-42");
        var salt = Commitment.NewSalt();
        await contract.Attest(Commitment.Create(salt, contract, "ada@bank-a", file));

        // The receiver gets the file and the salt from Ada.
        var attested = await contract.Get();
        var isGenuine = attested?.By == "ada@bank-a" && attested.Commitment.Matches(salt, contract, attested.By, file);

        Assert.True(isGenuine);
        file[^1]++;
        Assert.False(attested!.Commitment.Matches(salt, contract, attested.By, file));
        await Assert.ThrowsAsync<InvalidOperationException>(() => contract.Attest(default));
    }

    [Fact]
    public async Task Personal_data_and_its_salt_stay_in_the_own_database()
    {
        var client = SignIn("kyc@bank-a");
        Dictionary<string, (string Details, byte[] Salt)> database = [];

        var id = Guid.NewGuid().ToString(); // a key is public, so it must say nothing
        var details = """{"name":"Zoe Quill","born":"1990-02-03"}""";
        var salt = Commitment.NewSalt();
        database[id] = (details, salt);
        var person = client.GetGrain<IAttestation>(id);
        await person.Attest(Commitment.Create(salt, person, "kyc@bank-a", details));

        var stored = (await person.Get())!.Commitment;
        Assert.True(stored.Matches(database[id].Salt, person, "kyc@bank-a", database[id].Details));
        Assert.False(stored.Matches(Commitment.NewSalt(), person, "kyc@bank-a", details)); // even for a right guess
        Assert.Contains($"\"{stored}\"", _grains.Export());
        Assert.DoesNotContain("Zoe Quill", _grains.Export());
    }

    private ReplicatedGrainTester SignIn(string name, params string[] roles)
    {
        _grains.SignInAs(name, roles);
        return _grains;
    }

    public interface ITender : IReplicatedGrain, IGrainWithStringKey
    {
        Task Open(DateTimeOffset deadline);

        Task<bool> IsClosed();

        Task Bid(Commitment bid);

        Task Reveal(long cents, byte[] salt);

        [ReadOnly]
        Task<string?> GetLeader();
    }

    [Authorize]
    public sealed class Tender([FromKeyedServices("bids")] IReplicatedDictionary<string, Commitment> bids)
        : ReplicatedGrain,
            ITender
    {
        private DateTimeOffset? _deadline;
        private (string? Bidder, long Cents) _highest;

        [Authorize(Roles = "seller")]
        public Task Open(DateTimeOffset deadline) => Task.FromResult(_deadline ??= deadline);

        public Task<bool> IsClosed() => Task.FromResult(Now >= _deadline);

        public Task Bid(Commitment bid)
        {
            if (_deadline is null || Now >= _deadline)
                throw new InvalidOperationException("The tender takes no bids now.");
            bids[CallerName!] = bid;
            return Task.CompletedTask;
        }

        public Task Reveal(long cents, byte[] salt)
        {
            if (_deadline is not { } deadline || Now < deadline || Now >= deadline.AddDays(1))
                throw new InvalidOperationException("Reveal within a day after the deadline.");
            var amount = cents.ToString(CultureInfo.InvariantCulture);
            if (!bids.TryGetValue(CallerName!, out var bid) || !bid.Matches(salt, this, CallerName!, amount))
                throw new ArgumentException("That is not your bid.");
            if (cents > _highest.Cents)
                _highest = (CallerName, cents);
            return Task.CompletedTask;
        }

        public Task<string?> GetLeader() => Task.FromResult(_highest.Bidder);
    }

    public interface IAttestation : IReplicatedGrain, IGrainWithStringKey
    {
        Task Attest(Commitment commitment);

        [ReadOnly]
        Task<Attested?> Get();
    }

    public sealed record Attested(Commitment Commitment, string By, DateTimeOffset At);

    [Authorize]
    public sealed class Attestation : ReplicatedGrain, IAttestation
    {
        private Attested? _attested;

        public Task Attest(Commitment commitment)
        {
            if (_attested is not null)
                throw new InvalidOperationException("An attestation cannot change.");
            _attested = new(commitment, CallerName!, Now);
            return Task.CompletedTask;
        }

        public Task<Attested?> Get() => Task.FromResult(_attested);
    }
}
