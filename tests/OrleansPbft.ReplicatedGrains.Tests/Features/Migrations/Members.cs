using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;

namespace OrleansPbft.ReplicatedGrains.Tests.Migrations;

public interface IClubMember : IReplicatedGrain, IGrainWithStringKey
{
    Task Join(string name, int payments);

    Task Remind();

    Task<string> Ask(string key);

    [ReadOnly]
    Task<string> Describe();
}

public interface IClubTill : IReplicatedGrain, IGrainWithStringKey
{
    Task Add(long cents);

    [ReadOnly]
    Task<string> Describe();
}

/// <summary>The versions of a club's members.</summary>
internal static class Members
{
    public sealed record Payment([property: Id(0)] int Number, [property: Id(1)] string Note);

    [Retired(1)]
    public sealed record PlainPayment([property: Id(0)] int Number);

    [AllowRead(GrainData.Keys | GrainData.State | GrainData.Changes)]
    public abstract class Member : ReplicatedGrain, IClubMember, IRemindable
    {
        [Id(0)]
        private int _ticks;

        protected abstract string Text { get; }

        public virtual Task Join(string name, int payments) => Task.CompletedTask;

        public Task Remind() => this.RegisterOrUpdateReminder("dues", TimeSpan.Zero, Timeout.InfiniteTimeSpan);

        public async Task<string> Ask(string key)
        {
            try
            {
                return await GrainFactory.GetGrain<IClubMember>(key).Describe();
            }
            catch (Exception failure)
            {
                return failure.Message;
            }
        }

        public Task<string> Describe() => Task.FromResult(Text + new string('!', _ticks));

        public Task ReceiveReminder(string reminderName, TickStatus status)
        {
            _ticks++;
            return Task.CompletedTask;
        }
    }

    public sealed class First([FromKeyedServices("payments")] IReplicatedList<Payment> stored) : Member
    {
        [Id(0)]
        private string _name = "";

        [Id(1)]
        private readonly List<int> _visits = [];

        [Indexed]
        public string Surname => _name.Split(' ')[^1];

        protected override string Text => $"{_name} {stored.Count}";

        public override Task Join(string name, int payments)
        {
            _name = name;
            for (var i = 0; i < payments; i++)
            {
                _visits.Add(_visits.Count);
                stored.Add(new(stored.Count, "a-secret-note"));
            }

            return Task.CompletedTask;
        }
    }

    /// <summary>Its migration fails for a name without a space.</summary>
    [Retired(0)]
    public sealed class Split([FromKeyedServices("payments")] IReplicatedList<Payment> stored) : Member
    {
        [Id(1)]
        private readonly List<int> _visits = [];

        [Id(2)]
        private string _given = "";

        [Id(3)]
        private string _family = "";

        [Indexed]
        public string Surname => _family;

        protected override string Text => $"{_family}, {_given} {stored.Count} {_visits.Count}";

        public override Task Join(string name, int payments)
        {
            (_given, _family) = (name, "new");
            return Task.CompletedTask;
        }

        [Migration(1)]
        private void SplitName([FromField(0)] string name)
        {
            _given += name.Split(' ')[0];
            _family += name.Split(' ')[1] + CallerName;
        }
    }

    [Retired(0)]
    public sealed class Corrected([FromKeyedServices("payments")] IReplicatedList<Payment> stored) : Member
    {
        [Id(1)]
        private readonly List<int> _visits = [];

        [Id(2)]
        private string _given = "";

        [Id(3)]
        private string _family = "";

        [Indexed]
        public string Surname => _family;

        protected override string Text => $"{_family}, {_given} {stored.Count} {_visits.Count}";

        [Migration(1)]
        private void SplitName([FromField(0)] string name)
        {
            _given += name.Contains(' ') ? name.Split(' ')[0] : "";
            _family += name.Split(' ')[^1];
        }
    }

    /// <summary>Like <see cref="Corrected"/>, without its migration.</summary>
    [Retired(0)]
    public sealed class Tidied([FromKeyedServices("payments")] IReplicatedList<Payment> stored) : Member
    {
        [Id(1)]
        private readonly List<int> _visits = [];

        [Id(2)]
        private readonly string _given = "";

        [Id(3)]
        private readonly string _family = "";

        protected override string Text => $"{_family}, {_given} {stored.Count} {_visits.Count}";
    }

    /// <summary>Moves a list into a durable list, and a durable list into a dictionary and into another grain.</summary>
    [Retired(0), Retired(1), RetiredState("payments")]
    public sealed class Paged(
        [FromKeyedServices("visits")] IReplicatedList<int> visits,
        [FromKeyedServices("numbers")] IReplicatedSet<int> numbers
    ) : Member
    {
        [Id(4)]
        private string _label = "";

        protected override string Text =>
            $"{_label} {visits.Count} {numbers.Count} {visits.SequenceEqual(Enumerable.Range(0, visits.Count))}";

        [Migration(1, PageSize = 50)]
        private void MoveVisits([FromField(1)] List<int> page) => page.ForEach(visits.Add);

        [Migration(2)]
        private async Task MovePayments([FromState("payments")] IReadOnlyList<Payment> page, [FromField(0)] string name)
        {
            await GrainFactory.GetGrain<IClubTill>("till").Add(page.Count);
            foreach (var payment in page)
                numbers.Add(
                    name == "fails" && payment.Number == 150
                        ? throw new InvalidOperationException("No.")
                        : payment.Number
                );
        }

        [Migration(3)]
        private void Label([FromField(0)] string name) => _label += name;
    }

    /// <summary>Retires a field and a member of its entries, and has no migration.</summary>
    [Retired(0)]
    public sealed class Purged([FromKeyedServices("payments")] IReplicatedList<PlainPayment> stored) : Member
    {
        [Id(1)]
        private readonly List<int> _visits = [];

        protected override string Text => $"{stored.Sum(static payment => payment.Number)} {_visits.Count}";
    }

    /// <summary>Writes more than a call may for the name "large", and never ends for "endless".</summary>
    [Retired(0), Retired(1), RetiredState("payments")]
    public sealed class Costly([FromKeyedServices("texts")] IReplicatedList<string> texts) : Member
    {
        protected override string Text => $"{texts.Count}";

        [Migration(1)]
        private void Convert([FromField(0)] string name)
        {
            while (name == "endless") { }
            for (var i = 0; i < (name == "large" ? 30 : 1); i++)
                texts.Add(new((char)('a' + i), name is "large" or "medium" ? 100_000 : 1));
        }
    }

    /// <summary>Follows <see cref="Purged"/>, and has its retired field again.</summary>
    public sealed class Returned([FromKeyedServices("payments")] IReplicatedList<PlainPayment> stored) : Member
    {
        [Id(0)]
        private readonly string _name = "";

        [Id(1)]
        private readonly List<int> _visits = [];

        protected override string Text => _name + string.Concat(_visits) + string.Concat(stored);
    }

    /// <summary>Follows <see cref="Purged"/>, and gives the retired id to another field.</summary>
    [Retired(1), RetiredState("payments")]
    public sealed class Reused : Member
    {
        [Id(0)]
        private readonly string _town = "";

        protected override string Text => _town;
    }

    [Retired(0), Retired(1), RetiredState("payments")]
    public sealed class Misreads : Member
    {
        private DateOnly _day;

        protected override string Text => $"{_day}";

        [Migration(1)]
        private void Convert([FromField(0)] DateOnly name) => _day = name;
    }

    /// <summary>Follows <see cref="Costly"/>.</summary>
    [Retired(0), Retired(1), RetiredState("payments")]
    public sealed class ReadsPurged([FromKeyedServices("texts")] IReplicatedList<string> texts) : Member
    {
        protected override string Text => $"{texts.Count}";

        [Migration(2)]
        private void CopyAgain([FromState("payments")] List<Payment> page) =>
            page.ForEach(payment => texts.Add(payment.Note));
    }

    [Retired(0), Retired(1), RetiredState("payments")]
    public sealed class CountsItself : Member
    {
        private int _namesakes;

        [Indexed]
        public string Surname => Key;

        protected override string Text => $"{_namesakes}";

        [Migration(1)]
        private void Count() => _namesakes = FindKeys<IClubMember>(new(nameof(Surname)), ValueRange.All).Keys.Count;
    }

    public sealed class Bulky : Member
    {
        [Id(0)]
        private readonly List<string> _texts = [];

        protected override string Text => $"{_texts.Count}";

        public override Task Join(string name, int payments)
        {
            _texts.Add(new('x', payments));
            return Task.CompletedTask;
        }
    }

    [Retired(0)]
    public sealed class Weighed : Member
    {
        [Id(1)]
        private int _chars;

        protected override string Text => $"{_chars}";

        [Migration(1, PageSize = 1)]
        private void Weigh([FromField(0)] List<string> page) => _chars += page.Sum(static text => text.Length);
    }

    // The next three follow Purged.
    [Retired(0), Retired("_name"), Retired(1), RetiredState("payments")]
    public sealed class ReadsPurgedByName : Member
    {
        private string _label = "";

        protected override string Text => _label;

        [Migration(1)]
        private void Label([FromField("_name")] string name = "") => _label = name;
    }

    [Retired(0), Retired(1), RetiredState("payments")]
    public sealed class ReadsPurgedEntries : Member
    {
        private string _notes = "";

        protected override string Text => _notes;

        [Migration(1)]
        private void Collect([FromState("payments")] List<Payment> page) =>
            _notes += string.Concat(page.Select(static payment => payment.Note));
    }

    [Retired(0), RetiredState("payments")]
    public sealed class WithoutPayments : Member
    {
        [Id(1)]
        private readonly List<int> _visits = [];

        protected override string Text => $"{_visits.Count}";
    }

    public sealed class ReadsLiveField : Member
    {
        private string _name = "";

        protected override string Text => _name;

        [Migration(1)]
        private void Convert([FromField("_name")] string name) => _name = name;
    }

    public sealed class ReadsNothing : Member
    {
        private string _name = "";

        protected override string Text => _name;

        [Migration(1)]
        private void Convert(string name) => _name = name;
    }

    public sealed class HasOneNumberTwice : Member
    {
        private string _name = "";

        protected override string Text => _name;

        [Migration(1)]
        private void Trim() => _name = _name.Trim();

        [Migration(1)]
        private void Extend() => _name += ".";
    }

    public sealed class Till : ReplicatedGrain, IClubTill
    {
        private long _cents;

        public Task Add(long cents)
        {
            _cents += cents;
            return Task.CompletedTask;
        }

        public Task<string> Describe() => Task.FromResult($"{_cents}");
    }
}
