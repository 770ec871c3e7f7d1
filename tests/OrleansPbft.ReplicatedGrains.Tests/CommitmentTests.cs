using System.Text.Json;
using OrleansPbft.Testing;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests;

public sealed class CommitmentTests
{
    private static readonly byte[] Salt = new byte[32];

    private readonly ICommitmentGrain _grain = new ReplicatedGrainTester(
        typeof(CommitmentGrain)
    ).GetGrain<ICommitmentGrain>("a");

    [Fact]
    public void The_digests_match_the_test_vectors()
    {
        var file = File.ReadAllText(Path.Combine(Repository.Root, "tests", "vectors", "signed-calls.json"));
        var vectors = JsonElement
            .Parse(file)
            .GetProperty("commitments")
            .Deserialize<Vector[]>(JsonSerializerOptions.Web)!;

        Assert.NotEmpty(vectors);
        foreach (var (salt, grain, committer, value, expected) in vectors)
            Assert.Equal(expected, $"{Commitment.Compute(salt, GrainPath.Parse(grain)!.Value, committer, value)}");
    }

    [Fact]
    public async Task A_grain_and_a_client_commit_to_the_grains_path_and_to_UTF8()
    {
        var expected = Commitment.Compute(Salt, new("CommitmentGrain", "a"), "ada", "Zoë"u8);

        Assert.Equal(expected, Commitment.Create(Salt, _grain, "ada", "Zoë"));
        Assert.Equal(expected, await _grain.Seal(Salt, "Zoë"));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(31)]
    [InlineData(33)]
    public async Task A_salt_of_another_length_is_refused(int length)
    {
        var refusal = await Assert.ThrowsAsync<ArgumentException>(() => _grain.Seal(new byte[length], ""));

        Assert.StartsWith($"A salt has 32 bytes, not {length}.", refusal.Message);
    }

    [Fact]
    public void A_missing_committer_and_half_a_surrogate_pair_are_refused()
    {
        Assert.Throws<ArgumentNullException>(() => Commitment.Create(Salt, _grain, null!, ""));
        Assert.Throws<ArgumentException>(() => Commitment.Create(Salt, _grain, "\uD800", ""));
        Assert.Throws<ArgumentException>(() => Commitment.Create(Salt, _grain, "ada", "\uD800"));
    }

    [Fact]
    public void Text_and_JSON_have_exactly_64_digits()
    {
        var commitment = Commitment.Create(Salt, _grain, "ada", "");
        var text = commitment.ToString();

        Assert.Equal(commitment, Commitment.Parse(text.ToUpperInvariant()));
        Assert.Equal($"\"{text}\"", JsonSerializer.Serialize(commitment));
        Assert.Equal(commitment, JsonSerializer.Deserialize<Commitment>($"\"{text}\""));
        foreach (var malformed in new[] { "", text[2..], text + "00", " " + text[1..] })
        {
            Assert.Throws<FormatException>(() => Commitment.Parse(malformed));
            Assert.Throws<JsonException>(() => JsonSerializer.Deserialize<Commitment>($"\"{malformed}\""));
        }
    }

    [Theory]
    [InlineData(0)]
    [InlineData(100_000)]
    public void A_grain_pays_for_each_commitment_and_for_its_bytes(int bytes)
    {
        var price = GrainPrices.StepsPerSlowMethod + (bytes / GrainPrices.ElementsPerStep);

        Assert.InRange(StepsOf(times: 2) - StepsOf(times: 1), price, price + 50); // with the other fields, and the loop

        int StepsOf(int times)
        {
            var grains = new ExecutedGrains(typeof(CommitmentGrain));
            grains.Call(ExecutedGrains.CallOf<CommitmentGrain>(nameof(ICommitmentGrain.Repeat), bytes, times));
            return grains.Steps;
        }
    }

    public interface ICommitmentGrain : IReplicatedGrain, IGrainWithStringKey
    {
        Task<Commitment> Seal(byte[] salt, string value);

        Task Repeat(int bytes, int times);
    }

    public sealed class CommitmentGrain : ReplicatedGrain, ICommitmentGrain
    {
        public Task<Commitment> Seal(byte[] salt, string value) =>
            Task.FromResult(Commitment.Create(salt, this, "ada", value));

        public Task Repeat(int bytes, int times)
        {
            var value = new byte[bytes];
            for (var i = 0; i < times; i++)
                _ = Commitment.Create(new byte[32], this, "ada", value);
            return Task.CompletedTask;
        }
    }

    private sealed record Vector(byte[] Salt, string Grain, string Committer, byte[] Value, string Commitment);
}
