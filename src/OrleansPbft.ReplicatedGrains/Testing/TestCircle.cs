namespace OrleansPbft.ReplicatedGrains;

[Alias(nameof(TestCircle))]
internal interface ITestCircle : IReplicatedGrain, IGrainWithStringKey
{
    /// <summary>Publishes the values that wait, and numbers them from this index.</summary>
    Task Announce(int first);
}

/// <summary>Stands in for a circle in a tester, and publishes what private grains have disclosed.</summary>
internal static class TestCircle
{
    public const string Id = "00000000000000000000000000000001";
    public const string Call = $"{nameof(TestCircle)}.{nameof(ITestCircle.Announce)}";

    /// <summary>Adds the grain to those of a tester, if any of them is private.</summary>
    public static Type[] AddTo(Type[] grains) =>
        Array.Exists(grains, PrivateAttribute.IsOn) ? [.. grains, typeof(Announcer)] : grains;

    public static Disclosure[] Number(DisclosedValue[] values, int first, DateTimeOffset time) =>
        [.. values.Select((value, i) => new Disclosure(Id, first + i, value.Name, value.Json, time))];

    /// <remarks>It is private, so that Orleans' generator adds it to no silo.</remarks>
    private sealed class Announcer : ReplicatedGrain, ITestCircle
    {
        public Task Announce(int first) =>
            new ReplicatedStream<Disclosure>(StreamPath.Create(Disclosure.Stream, Id)).OnNextBatchAsync(
                Number(DisclosedValue.Take(Activation.Transaction.State), first, Now)
            );
    }
}
