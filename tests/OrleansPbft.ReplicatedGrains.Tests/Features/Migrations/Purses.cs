using Microsoft.Extensions.DependencyInjection;

namespace OrleansPbft.ReplicatedGrains.Tests.Migrations;

public interface IProjectedPurse : IReplicatedGrain, IGrainWithStringKey
{
    Task Pay(long cents);

    Task Weigh(double grams);
}

/// <summary>The versions of a projected purse. Each later one is an upgrade of <see cref="First"/>.</summary>
/// <remarks>All have the same name, because a renamed class has another schema, which begins a fill.</remarks>
internal static class Purses
{
    public sealed class Statement
    {
        public string Text { get; set; } = "";
    }

    [AllowRead(GrainData.Changes)]
    public abstract class PurseBase : ReplicatedGrain, IProjectedPurse
    {
        public virtual Task Pay(long cents) => Task.CompletedTask;

        public virtual Task Weigh(double grams) => Task.CompletedTask;
    }

    public static class First
    {
        public sealed class Purse([FromKeyedServices("fees")] IReplicatedDictionary<string, long> fees) : PurseBase
        {
            [Id(0)]
            private long _cents;

            [Id(1)]
            private float _grams;

            public override Task Pay(long cents) => Task.FromResult((_cents += cents, fees["card"] = 25));

            public override Task Weigh(double grams) => Task.FromResult(_grams = (float)grams);
        }
    }

    public static class Widened
    {
        public sealed class Purse([FromKeyedServices("fees")] IReplicatedDictionary<string, long> fees) : PurseBase
        {
            [Id(0)]
            private long _cents;

            [Id(1)]
            private double _grams;

            public override Task Pay(long cents) => Task.FromResult((_cents += cents, fees["card"] = 25));

            public override Task Weigh(double grams) => Task.FromResult(_grams = grams);
        }
    }

    public static class Renamed
    {
        public sealed class Purse([FromKeyedServices("fees")] IReplicatedDictionary<string, long> fees) : PurseBase
        {
            [Id(0)]
            private long _balance;

            [Id(1)]
            private float _grams;

            public override Task Pay(long cents) => Task.FromResult((_balance += cents, fees["card"] = 25));

            public override Task Weigh(double grams) => Task.FromResult(_grams = (float)grams);
        }
    }

    /// <summary>Changes values, and not the schema, so that no fill hides a change that the feed lacks.</summary>
    public static class Refunded
    {
        public sealed class Purse([FromKeyedServices("fees")] IReplicatedDictionary<string, long> fees) : PurseBase
        {
            [Id(0)]
            private long _cents;

            [Id(1)]
            private float _grams;

            public override Task Weigh(double grams) => Task.FromResult(_grams = (float)grams);

            [Migration(1)]
            private void Refund()
            {
                _cents += fees["card"];
                fees["refund"] = -fees["card"];
                fees.Remove("card");
            }
        }
    }

    public static class InEuros
    {
        [Retired(0)]
        public sealed class Purse([FromKeyedServices("fees")] IReplicatedDictionary<string, long> fees) : PurseBase
        {
            [Id(1)]
            private float _grams;

            [Id(2)]
            private decimal _euros;

            public override Task Weigh(double grams) => Task.FromResult(_grams = (float)grams);

            [Migration(1)]
            private void Convert([FromField(0)] long cents) => (_euros, fees["exchange"]) = (cents / 100m, 10);
        }
    }

    /// <summary>Moves the fees into another collection, and adds a state. Its migration fails for a debt.</summary>
    public static class Moved
    {
        [RetiredState("fees")]
        public sealed class Purse(
            [FromKeyedServices("charges")] IReplicatedDictionary<string, long> charges,
            [PersistentState("statement")] IPersistentState<Statement> statement
        ) : PurseBase
        {
            [Id(0)]
            private long _cents;

            [Id(1)]
            private float _grams;

            public override Task Pay(long cents) => Task.FromResult(_cents += cents);

            public override Task Weigh(double grams) => Task.FromResult(_grams = (float)grams);

            [Migration(1)]
            private async Task Move([FromState("fees")] List<KeyValuePair<string, long>> page)
            {
                // A test repairs the grains one by one, by letting time pass.
                if (_cents < 0 && DateTimeOffset.UtcNow.Year < 2026 - _cents)
                    throw new InvalidOperationException("The purse is in debt.");
                page.ForEach(charges.Add);
                statement.State.Text = "moved";
                await statement.WriteStateAsync();
            }
        }
    }
}
