using System.Reflection;
using Orleans.Concurrency;

namespace OrleansPbft.Values.Tests.Upgrades;

/// <summary>
/// What the grain does in every version. Its own interface adds <c>GetCard</c> and <c>PutCard</c>, which return and take
/// a record with all members that the version can assign.
/// </summary>
public interface IGeneratedGrain : IGrainWithStringKey
{
    /// <summary>Gets the values of each member: one, or in a collection one for each entry.</summary>
    [ReadOnly]
    Task<Dictionary<int, long[]>> Read();

    /// <summary>Assigns a member. For a member of a collection, it appends an entry with that value.</summary>
    Task Write(int member, long value);

    /// <summary>Does nothing, but is not read-only.</summary>
    Task Visit();

    Task Delete();
}

/// <summary>Uses the grains as a program would that was compiled with one version.</summary>
internal abstract class VersionClient
{
    public static VersionClient Of(AppVersion version, Assembly assembly)
    {
        var contract = assembly.GetType($"{version.Namespace}.IAccount", throwOnError: true)!;
        return (VersionClient)Activator.CreateInstance(typeof(Typed<>).MakeGenericType(contract))!;
    }

    public abstract IGeneratedGrain GetGrain(IPbftClient cluster, string key);

    public abstract Task<IndexPage> FindAsync(IPbftClient cluster, string index, ValueRange range);

    public abstract Task<GrainHistoryPage> GetHistoryAsync(IPbftClient cluster, string key);

    public abstract Task<MigrationStatus> GetMigrationStatusAsync(IPbftClient cluster);

    /// <summary>Reads the grain's card, changes one member, and sends the card back.</summary>
    public abstract Task EditCardAsync(IPbftClient cluster, string key, int member, long value);

    private sealed class Typed<TGrain> : VersionClient
        where TGrain : class, IReplicatedGrain, IGeneratedGrain
    {
        public override IGeneratedGrain GetGrain(IPbftClient cluster, string key) =>
            cluster.GetGrainFactory().GetGrain<TGrain>(key);

        public override Task<IndexPage> FindAsync(IPbftClient cluster, string index, ValueRange range) =>
            cluster.FindKeysAsync<TGrain>(new(index), range);

        public override Task<GrainHistoryPage> GetHistoryAsync(IPbftClient cluster, string key) =>
            cluster.GetHistoryAsync<TGrain>(key, new() { OldestFirst = true, Limit = HistoryQuery.MaxLimit });

        public override Task<MigrationStatus> GetMigrationStatusAsync(IPbftClient cluster) =>
            cluster.GetMigrationStatusAsync<TGrain>();

        public override async Task EditCardAsync(IPbftClient cluster, string key, int member, long value)
        {
            var reading = Call("GetCard");
            await reading;
            var card = reading.GetType().GetProperty(nameof(Task<>.Result))!.GetValue(reading)!;
            card.GetType().GetProperty($"M{member}")!.SetValue(card, value);
            await Call("PutCard", card);

            Task Call(string method, params object[] arguments) =>
                (Task)
                    typeof(TGrain)
                        .GetMethod(method)!
                        .Invoke(GetGrain(cluster, key), BindingFlags.DoNotWrapExceptions, null, arguments, null)!;
        }
    }
}
