using System.Globalization;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;

namespace OrleansPbft.ReplicatedGrains.Tests.Migrations;

public interface IAthlete : IReplicatedGrain, IGrainWithStringKey
{
    Task Enroll(string name, int visits);

    Task Train();

    [ReadOnly]
    Task<string> Describe();
}

/// <summary>The later name of <see cref="IAthlete"/>.</summary>
[Alias("Athlete")]
public interface IPlayer : IReplicatedGrain, IGrainWithStringKey
{
    [Alias("Train")]
    Task Practise();

    [ReadOnly]
    Task<string> Describe();
}

public interface IScorer : IReplicatedGrain, IGrainWithStringKey
{
    Task Score(int points, int times);

    [ReadOnly]
    Task<(int Total, int Events)> Read();
}

/// <summary>A club's first version, and one successor for each common change.</summary>
internal static class Athletes
{
    public sealed record Enrolled([property: Id(0)] string Name);

    [Alias("OrleansPbft.ReplicatedGrains.Tests.Migrations.Athletes+Enrolled")]
    public sealed record Joined([property: Id(0)] string Name);

    public sealed record Address([property: Id(0)] string Town);

    public sealed record FullAddress
    {
        [Id(0)]
        public required string Town { get; init; }

        [Id(1)]
        public required string Country { get; init; }
    }

    public sealed record Scored(int Points);

    public sealed class Score
    {
        public int Total { get; set; }
    }

    /// <summary>What all versions share: a history, an index, a reminder and events.</summary>
    [KeepHistory, AllowRead(GrainData.Keys | GrainData.State | GrainData.History | GrainData.Events)]
    public abstract class ClubGrain : ReplicatedGrain, IRemindable
    {
        [Id(0)]
        private int _trainings;

        [Id(1)]
        private int _reminders;

        [Indexed]
        public string Surname => FamilyName;

        protected abstract string FamilyName { get; }

        protected abstract string Text { get; }

        public virtual Task Enroll(string name, int visits) => throw new NotSupportedException("The club is full.");

        public Task Train() => Task.FromResult(_trainings++);

        public Task<string> Describe() => Task.FromResult($"{Text}; trained {_trainings}, reminded {_reminders}");

        public Task ReceiveReminder(string reminderName, TickStatus status) => Task.FromResult(_reminders++);
    }

    public sealed class Original : ClubGrain, IAthlete
    {
        [Id(0)]
        private string _name = "";

        [Id(1)]
        private string _born = "";

        [Id(2)]
        private List<int> _visits = [];

        [Id(3)]
        private long _cents;

        [Id(4)]
        private Address? _address;

        protected override string FamilyName => _name.Split(' ')[^1];

        protected override string Text => $"{_name} {_born} {_visits.Count} {_cents} {_address?.Town}";

        public override Task Enroll(string name, int visits)
        {
            (_name, _born, _cents, _address) = (name, "10.12.1985", 500, new("London"));
            _visits = [.. Enumerable.Range(0, visits)];
            Publish(new Enrolled(name));
            return this.RegisterOrUpdateReminder("dues", TimeSpan.FromDays(1), TimeSpan.FromDays(30));
        }
    }

    public sealed class Player : ClubGrain, IPlayer
    {
        [Id(0)]
        private readonly string _name = "";

        [Id(1)]
        private readonly string _born = "";

        [Id(2)]
        private readonly List<int> _visits = [];

        [Id(3)]
        private readonly long _cents = 0;

        [Id(4)]
        private readonly Address? _address = null;

        protected override string FamilyName => _name.Split(' ')[^1];

        protected override string Text => $"{_name} {_born} {_visits.Count} {_cents} {_address?.Town}";

        public Task Practise()
        {
            Publish(new Joined("again"));
            return Train();
        }
    }

    [Retired(0), Retired(1)]
    public sealed class Converted : ClubGrain, IAthlete
    {
        [Id(2)]
        private readonly List<int> _visits = [];

        [Id(3)]
        private readonly long _cents = 0;

        [Id(4)]
        private readonly Address? _address = null;

        [Id(5)]
        private string _given = "";

        [Id(6)]
        private string _family = "";

        [Id(7)]
        private DateOnly _born;

        protected override string FamilyName => _family;

        protected override string Text => $"{_family}, {_given} {_born:O} {_visits.Count} {_cents} {_address?.Town}";

        [Migration(1)]
        private void SplitName([FromField(0)] string name) =>
            (_given, _family) = (name.Split(' ')[0], name.Split(' ')[1]);

        [Migration(2)]
        private void ParseBirthday([FromField(1)] string born) =>
            _born = DateOnly.ParseExact(born, "dd.MM.yyyy", CultureInfo.InvariantCulture);
    }

    [Retired(2)]
    public sealed class WithDurableList([FromKeyedServices("attendance")] IReplicatedList<int> attendance)
        : ClubGrain,
            IAthlete
    {
        [Id(0)]
        private readonly string _name = "";

        [Id(1)]
        private readonly string _born = "";

        [Id(3)]
        private readonly long _cents = 0;

        [Id(4)]
        private readonly Address? _address = null;

        protected override string FamilyName => _name.Split(' ')[^1];

        protected override string Text =>
            $"{_name} {_born} {attendance.Where(static (day, index) => day == index).Count()} {_cents} {_address?.Town}";

        [Migration(1, PageSize = 500)]
        private void MoveVisits([FromField(2)] List<int> page) => page.ForEach(attendance.Add);
    }

    [Retired(3)]
    public sealed class WithTill : ClubGrain, IAthlete
    {
        [Id(0)]
        private readonly string _name = "";

        [Id(1)]
        private readonly string _born = "";

        [Id(2)]
        private readonly List<int> _visits = [];

        [Id(4)]
        private readonly Address? _address = null;

        protected override string FamilyName => _name.Split(' ')[^1];

        protected override string Text => $"{_name} {_born} {_visits.Count} {_address?.Town}";

        [Migration(1)]
        private Task MoveCents([FromField(3)] long cents) => GrainFactory.GetGrain<IClubTill>(Key).Add(cents);
    }

    /// <summary>No stored address has the required member, so the field gets a new id.</summary>
    [Retired(4)]
    public sealed class WithCountry : ClubGrain, IAthlete
    {
        [Id(0)]
        private readonly string _name = "";

        [Id(1)]
        private readonly string _born = "";

        [Id(2)]
        private readonly List<int> _visits = [];

        [Id(3)]
        private readonly long _cents = 0;

        [Id(5)]
        private FullAddress? _address;

        protected override string FamilyName => _name.Split(' ')[^1];

        protected override string Text =>
            $"{_name} {_born} {_visits.Count} {_cents} {_address?.Town} {_address?.Country}";

        [Migration(1)]
        private void AddCountry([FromField(4)] Address address) =>
            _address = new() { Town = address.Town, Country = "UK" };
    }

    /// <summary>Like <see cref="WithCountry"/>, without a migration.</summary>
    [Retired(0), Retired(1), Retired(2), Retired(3)]
    public sealed class WithMissingCountry : ClubGrain, IAthlete
    {
        [Id(4)]
        private readonly FullAddress? _address = null;

        protected override string FamilyName => "";

        protected override string Text => $"{_address}";
    }

    [KeepHistory, AllowRead(GrainData.State | GrainData.History)]
    public abstract class Scorer : ReplicatedJournaledGrain<Score, Scored>, IScorer
    {
        public Task Score(int points, int times)
        {
            RaiseEvents(Enumerable.Repeat(new Scored(points), times));
            return Task.CompletedTask;
        }

        public Task<(int Total, int Events)> Read() => Task.FromResult((State.Total, Version));
    }

    /// <summary>Has a bug: its total is only the last score.</summary>
    public sealed class ForgetfulScorer : Scorer
    {
        protected override void TransitionState(Score state, Scored @event) => state.Total = @event.Points;
    }

    public sealed class RepairedScorer : Scorer
    {
        protected override void TransitionState(Score state, Scored @event) => state.Total += @event.Points;

        [Migration(1)]
        private async Task Recount()
        {
            State.Total = 0;
            foreach (var @event in await RetrieveConfirmedEvents(0, Version))
                TransitionState(State, @event);
        }
    }
}
