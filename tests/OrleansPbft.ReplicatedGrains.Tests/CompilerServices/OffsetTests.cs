using System.Text.Json;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>
/// Tests times without a UTC offset, which must not be interpreted in each replica's local time zone.
/// </summary>
public sealed class OffsetTests
{
    private const string Refusal = "A time needs an offset, such as 2030-12-31T00:00:00Z.";

    [Theory]
    [InlineData("""{"2030-12-31T00:00:00Z":"2030-12-31T00:00:00"}""")]
    [InlineData("""{"2030-12-31T00:00:00Z":"2030-12-31"}""")]
    [InlineData("""{"2030-12-31T00:00:00":null}""")]
    public void A_grain_refuses_a_time_without_an_offset(string times) =>
        Assert.Equal(Refusal, Assert.Throws<OrleansPbft.PbftOperationException>(() => Echo(times)).Message);

    [Fact]
    public void An_offset_is_kept() =>
        Assert.Equal(
            """{"2030-12-31T00:00:00-05:00":"2030-12-31T00:00:00+00:00","2030-12-31T00:00:00+02:00":null}""",
            Echo("""{"2030-12-31T00:00:00-05:00":"2030-12-31T00:00:00Z","2030-12-31T00:00:00\u002B02:00":null}""")
        );

    private static string Echo(string times) =>
        new ReplicatedGrainTester(typeof(OffsetEchoGrain))
            .Run(
                new(nameof(OffsetEchoGrain), "a", nameof(IOffsetEchoGrain.Echo), [JsonElement.Parse(times)]),
                isReadOnly: false
            )
            .GetRawText()
            .Replace("\\u002B", "+", StringComparison.Ordinal);
}

public interface IOffsetEchoGrain : IReplicatedGrain, IGrainWithStringKey
{
    Task<Dictionary<DateTimeOffset, DateTimeOffset?>> Echo(Dictionary<DateTimeOffset, DateTimeOffset?> times);
}

public sealed class OffsetEchoGrain : ReplicatedGrain, IOffsetEchoGrain
{
    public Task<Dictionary<DateTimeOffset, DateTimeOffset?>> Echo(Dictionary<DateTimeOffset, DateTimeOffset?> times) =>
        Task.FromResult(times);
}
