using System.Text.Json.Serialization;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;
using OrleansPbft.Client;
using OrleansPbft.Silo.Replicated;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>
/// A silo says in what its grains differ from those of the others. The types of <see cref="Old"/> and
/// <see cref="Next"/> have the same names.
/// </summary>
public sealed class DifferenceTests
{
    [Theory]
    [InlineData("Lamp.Dim(Int32 by)", "Lamp.Dim(Decimal by)")]
    [InlineData("Lamp.Look(): Bulb", "Lamp.Look(): Bulb, read-only")]
    [InlineData("Lamp: LampState { hours: Int32 }", "Lamp: LampState { hours: Int32, room: String }")]
    [InlineData("Lamp: Bulb { tone: Tone } or led: Led", "Lamp: Bulb { tone: Tone } or diode: Led")]
    [InlineData("Lamp: Tone { Warm = 0, Cold = 1 }", "Lamp: Tone { Cold = 0, Warm = 1 }")]
    public void What_differs_is_named(string before, string after)
    {
        var (mine, theirs) = GrainsBackgroundService
            .FindDifference(ContractsOf(typeof(Old.Lamp)), ContractsOf(typeof(Next.Lamp)))!
            .Value;

        Assert.Contains(before, mine.Split("; "));
        Assert.Contains(after, theirs.Split("; "));
    }

    [Fact]
    public void Equal_grains_do_not_differ() =>
        Assert.Null(
            GrainsBackgroundService.FindDifference(ContractsOf(typeof(Old.Lamp)), ContractsOf(typeof(Old.Lamp)))
        );

    /// <summary>
    /// Any client could otherwise split the replicas' states while the silos are replaced, because sessions keep
    /// results.
    /// </summary>
    [Fact]
    public void The_list_of_grains_is_never_the_result_of_an_ordered_call()
    {
        var grains = new ReplicatedGrainTester(typeof(Old.Lamp));

        Assert.Equal(1, grains.Run(GrainCall.Describe, isReadOnly: true).GetArrayLength());
        Assert.Throws<PbftOperationException>(() => grains.Run(GrainCall.Describe, isReadOnly: false));
    }

    private static GrainContract[] ContractsOf(Type grain) =>
        new GrainClasses([grain], new ServiceCollection().BuildServiceProvider()).Contracts;

    public static class Old
    {
        public enum Tone
        {
            Warm,
            Cold,
        }

        public interface ILamp : IReplicatedGrain, IGrainWithStringKey
        {
            Task Dim(int by);

            Task<Bulb> Look();
        }

        [GenerateSerializer]
        [JsonDerivedType(typeof(Led), "led")]
        public record Bulb(Tone Tone);

        public sealed record Led() : Bulb(Tone.Cold);

        public sealed record LampState
        {
            public int Hours { get; set; }
        }

        public sealed class Lamp : ReplicatedGrain<LampState>, ILamp
        {
            public Task Dim(int by) => Task.CompletedTask;

            public Task<Bulb> Look() => Task.FromResult<Bulb>(new Led());
        }
    }

    public static class Next
    {
        public enum Tone
        {
            Cold,
            Warm,
        }

        public interface ILamp : IReplicatedGrain, IGrainWithStringKey
        {
            Task Dim(decimal by);

            [ReadOnly]
            Task<Bulb> Look();
        }

        [GenerateSerializer]
        [JsonDerivedType(typeof(Led), "diode")]
        public record Bulb(Tone Tone);

        public sealed record Led() : Bulb(Tone.Cold);

        public sealed record LampState
        {
            public int Hours { get; set; }

            public string? Room { get; set; }
        }

        public sealed class Lamp : ReplicatedGrain<LampState>, ILamp
        {
            public Task Dim(decimal by) => Task.CompletedTask;

            public Task<Bulb> Look() => Task.FromResult<Bulb>(new Led());
        }
    }
}
