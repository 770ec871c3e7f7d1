using System.Text.Json.Serialization;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;
using Orleans.Streams;

namespace OrleansPbft.ReplicatedGrains.Tests;

public sealed partial class SchemaTests
{
    public enum Vote
    {
        Yes = 1,
        No = 2,
    }

    public enum LongerVote
    {
        Yes = 1,
        No = 2,
        Abstain = 3,
    }

    public enum RenumberedVote
    {
        [JsonStringEnumMemberName("Abstain")]
        Blank = 2,
        Yes = 3,
        No = 4,
    }

    public enum SwappedVote
    {
        [JsonStringEnumMemberName("No")]
        Yes = 1,

        [JsonStringEnumMemberName("Yes")]
        No = 2,
    }

    public enum MergedVote
    {
        Yes = 1,
        No = Yes,
    }

    public enum VoteFromZero
    {
        Yes,
        No,
    }

    [Flags]
    public enum Rights
    {
        Read = 1,
        Write = 2,
        All = Read | Write,
    }

    [Flags]
    public enum ImpliedRights
    {
        Read = 1,
        Write = 2 | Read,
    }

    [Flags]
    public enum WiderRights
    {
        Read = 1,
        Write = 2,
        Approve = 4,
        All = Read | Write | Approve,
    }

    [Flags]
    public enum MoreRights
    {
        Read = 1,
        Write = 2,
        Approve = 4,
        All = Read | Write,
        Full = All | Approve,
    }

    public interface ICrate : IReplicatedGrain, IGrainWithStringKey
    {
        Task Fill();
    }

    public interface IMessageGrain : IReplicatedGrain, IGrainWithStringKey
    {
        Task Announce();

        Task Stream();

        Task Listen();

        Task Order();

        Task Inquire();
    }

    public interface IRack : IReplicatedGrain, IGrainWithStringKey
    {
        Task<int> Count();
    }

    public sealed record Plain(long Fee, long Cents);

    public sealed record WithRequired(long Fee, long Cents)
    {
        public required string Currency { get; init; }
    }

    public sealed class LateException(Trip trip) : Exception("Late.")
    {
        public Trip Trip { get; } = trip;
    }

    public sealed record Charge([property: Id(0)] long Fee, [property: Id(1)] long Cents);

    public sealed record Stamped([property: Id(0)] long Fee, [property: Id(1)] long Cents)
    {
        public Guid Reference { get; init; } = Guid.NewGuid();
    }

    public sealed record Unstamped([property: Id(0)] long Fee, [property: Id(1)] long Cents, Guid? Reference = null);

    public sealed record SwappedIds([property: Id(1)] long Fee, [property: Id(0)] long Cents);

    public sealed record SwappedNames(
        [property: JsonPropertyName("cents")] long Fee,
        [property: JsonPropertyName("fee")] long Cents
    );

    public sealed record Reordered([property: Id(1)] long Cents, [property: Id(0)] long Fee);

    public sealed record OnlyCents([property: Id(1)] long Cents);

    [Retired(0)]
    public sealed record RetiredFee([property: Id(1)] long Cents);

    public sealed record ReusedId([property: Id(0)] long Points, [property: Id(1)] long Cents);

    [Retired(0)]
    public sealed record ReusedName([property: Id(1)] long Cents, [property: Id(2)] long Fee = 0);

    [Retired(0), Retired("Fee")]
    public sealed record FreshId([property: Id(1)] long Cents, [property: Id(2)] long Points = 0);

    public sealed record FeeOfOne([property: Id(1)] long Cents, long Fee = 1);

    public sealed record FeeOfTwo([property: Id(1)] long Cents, long Fee = 2);

    public sealed record Balance([property: Id(0)] long Cents);

    public sealed record Total([property: Id(0)] long Sum);

    public record Audited([property: Id(0)] long Revision = 0);

    public sealed record AuditedBalance([property: Id(0)] long Cents = 0) : Audited;

    public sealed record AuditedTotal([property: Id(0)] long Sum = 0) : Audited;

    public sealed record BalanceWithAudit([property: Id(0)] long Cents, [property: Id(1)] Audited? Audit = null);

    public abstract record EmptyBase;

    public sealed record EntityBalance([property: Id(0)] long Cents = 0) : EmptyBase;

    public sealed record Entity;

    public sealed record Code<T>(T Value);

    public sealed record MigratedCode(string Value, System.Numerics.BigInteger? Number = null);

    public sealed record RenamedCode([property: JsonPropertyName("value")] long Sum);

    public sealed record Trip((int From, int To) Stops);

    public sealed record ReturnTrip((int To, int From) Stops);

    public sealed record RenamedTrip((int Start, int To) Stops);

    public record Pet
    {
        public sealed record Cat : Pet;

        public sealed record Dog : Pet;
    }

    [JsonDerivedType(typeof(Cat), "Dog"), JsonDerivedType(typeof(Dog), "Cat")]
    public record SwappedPet
    {
        public sealed record Cat : SwappedPet;

        public sealed record Dog : SwappedPet;
    }

    public record RenamedPet
    {
        [Alias("Cat")]
        public sealed record Kitten : RenamedPet;

        public sealed record Dog : RenamedPet;
    }

    public sealed record Parcel<T>(T Content) : IOutboxRequest<int>;

    public sealed record Inquiry<T> : IOutboxRequest<T>;

    public sealed class Initialized<T>
        where T : new()
    {
        public T Value { get; set; } = new();
    }

    public sealed class Holder<T>
    {
        public T? Value { get; set; }
    }

    [AllowRead(GrainData.State | GrainData.Changes)]
    public sealed class Crate<T>(
        [FromKeyedServices("labels")] IReplicatedList<string> labels,
        [Trusted] Func<object?>? getValue = null
    ) : ReplicatedGrain<Holder<T>>, ICrate
    {
        public Task Fill()
        {
            labels.Clear();
            State.Value = (T)getValue!()!;
            return WriteStateAsync();
        }
    }

    public sealed class MessageGrain<T>([Trusted] Func<object?>? getValue = null) : ReplicatedGrain, IMessageGrain
    {
        private T Value => (T)getValue!()!;

        private IAsyncStream<T> Items => this.GetStreamProvider("any").GetStream<T>("items", Key);

        public Task Announce()
        {
            Publish(new Parcel<T>(Value));
            return Task.CompletedTask;
        }

        public Task Stream() => Items.OnNextAsync(Value);

        public Task Listen() => Items.SubscribeAsync(OnItem);

        public Task Order() => Task.FromResult(Outbox.SendToAll(new Parcel<T>(Value), OnOrdered, TimeSpan.FromDays(1)));

        public Task Inquire() => Task.FromResult(Outbox.SendToAll(new Inquiry<T>(), OnAnswer, TimeSpan.FromDays(1)));

        private Task OnOrdered(OutboxResult<int> result) => Announce();

        private Task OnItem(T item, StreamSequenceToken? token) => Announce();

        private Task OnAnswer(OutboxResult<T> result) => Announce();
    }

    public sealed class Keys<T>([FromKeyedServices("keys")] IReplicatedDictionary<T, int> keys) : ReplicatedGrain, IRack
        where T : notnull
    {
        public Task<int> Count() => Task.FromResult(keys.Count);
    }

    public sealed class Diary<T> : ReplicatedJournaledGrain<Entity, T>, IRack
        where T : class
    {
        public Task<int> Count() => Task.FromResult(Version);
    }

    public static class Unsorted
    {
        public interface IPigeonhole : IReplicatedGrain, IGrainWithStringKey
        {
            [OneWay]
            Task Post(Charge letter);
        }

        public sealed class Pigeonhole : ReplicatedGrain, IPigeonhole
        {
            public Charge? Last { get; private set; }

            public Task Post(Charge letter) => Task.FromResult(Last = letter);
        }
    }

    public static class Sorted
    {
        public interface IPigeonhole : IReplicatedGrain, IGrainWithStringKey
        {
            [OneWay]
            Task Post(Stamped letter);
        }

        public sealed class Pigeonhole : ReplicatedGrain, IPigeonhole
        {
            public Stamped? Last { get; private set; }

            public Task Post(Stamped letter) => Task.FromResult(Last = letter);
        }
    }

    public static class First
    {
        public interface ITeller : IReplicatedGrain, IGrainWithStringKey
        {
            Task<string> Send();

            [OneWay]
            Task Pay(int fee, int cents);
        }

        [RetiredState("notes")]
        public sealed class Teller(
            [FromKeyedServices("paid")] IReplicatedList<int> paid,
            [FromKeyedServices("owed")] IReplicatedList<int> owed
        ) : ReplicatedGrain, ITeller
        {
            public string Currency { get; private set; } = "";

            public async Task<string> Send()
            {
                await GrainFactory.GetGrain<ITeller>(Key).Pay(3, 500);
                return Currency = "none";
            }

            public Task Pay(int fee, int cents) => Task.FromResult(paid.Count + owed.Count);
        }
    }

    public static class Broken
    {
        public interface ITeller : IReplicatedGrain, IGrainWithStringKey
        {
            Task<Guid> Send();

            [OneWay]
            Task Pay(int cents, int fee);
        }

        public sealed class Teller(
            [FromKeyedServices("owed")] IReplicatedList<int> paid,
            [FromKeyedServices("paid")] IReplicatedList<int> owed,
            [FromKeyedServices("notes")] IReplicatedList<string> memos
        ) : ReplicatedGrain, ITeller
        {
            public Task<Guid> Send() => Task.FromResult(Guid.Empty);

            public Task Pay(int cents, int fee) => Task.FromResult(paid.Count + owed.Count + memos.Count);
        }
    }

    public static class Replaced
    {
        [Alias("Teller")]
        public interface IClerk : IReplicatedGrain, IGrainWithStringKey
        {
            Task<Guid> SendAgain();

            [OneWay, Alias("Pay")]
            Task PayFeeFirst(int fee, int cents);

            [OneWay]
            Task PayCentsFirst(int cents, int fee);
        }

        [Retired("Currency"), RetiredState("notes"), RetiredState("paid"), RetiredState("owed")]
        [AllowRead(GrainData.State)]
        public sealed class Clerk : ReplicatedGrain, IClerk
        {
            private int _net;

            public Task<Guid> SendAgain() => Task.FromResult(Guid.Empty);

            public Task PayFeeFirst(int fee, int cents) => PayCentsFirst(cents, fee);

            public Task PayCentsFirst(int cents, int fee) => Task.FromResult(_net += cents - fee);
        }
    }

    public static class Remedied
    {
        public interface ITeller : IReplicatedGrain, IGrainWithStringKey
        {
            Task<string> Send();

            [OneWay]
            Task Pay(long fee, long cents, string currency = "EUR");
        }

        [RetiredState("notes")]
        public sealed class Teller : ReplicatedGrain, ITeller
        {
            private readonly IReplicatedList<long> _paid;
            private readonly IReplicatedList<long> _owed;
            private readonly IReplicatedList<string> _memos;

            public Teller(
                [FromKeyedServices("memos")] IReplicatedList<string> memos,
                [FromKeyedServices("owed")] IReplicatedList<long> owed,
                [FromKeyedServices("paid")] IReplicatedList<long> paid
            )
            {
                _paid = paid;
                _owed = owed;
                _memos = memos;
                Owner = Key;
            }

            [Id(0)]
            public string Currency { get; private set; } = "";

            [Id(1)]
            public string Limit { get; } = "limit 9";

            [Id(2)]
            public string Owner { get; }

            public Task<string> Send() =>
                Task.FromResult(
                    $"paid {_paid[0]}, owed {_owed[0]} {Currency}, {Limit} of {Owner}, {_memos.Count} memos"
                );

            public Task Pay(long fee, long cents, string currency)
            {
                _paid.Add(fee);
                _owed.Add(cents);
                Currency = currency;
                return Task.CompletedTask;
            }
        }
    }

    public static class InOrder
    {
        public interface IBoard : IGrainObserver
        {
            Task Show((long Fee, long Cents) price);
        }

        public interface IKiosk : IReplicatedGrain, IGrainWithStringKey
        {
            Task Open(IBoard? board);

            [ReadOnly]
            Task<Trip[]> Quote((long Fee, long Cents) price);

            [OneWay]
            Task Refund(long fee, long cents);
        }

        public sealed class Kiosk : ReplicatedGrain, IKiosk
        {
            private int _openings;

            public Task Open(IBoard? board) => Task.FromResult(++_openings);

            public Task<Trip[]> Quote((long Fee, long Cents) price) => Task.FromResult<Trip[]>([]);

            public Task Refund(long fee, long cents) => Task.CompletedTask;
        }
    }

    public static class OutOfOrder
    {
        public interface IBoard : IGrainObserver
        {
            Task Show((long Cents, long Fee) price);
        }

        public interface IKiosk : IReplicatedGrain, IGrainWithStringKey
        {
            Task Open(IBoard? board);

            [ReadOnly]
            Task<ReturnTrip[]> Quote((long Cents, long Fee) price);

            [OneWay]
            Task Refund(long cents, long fee);
        }

        public sealed class Kiosk : ReplicatedGrain, IKiosk
        {
            private int _openings;

            public Task Open(IBoard? board) => Task.FromResult(++_openings);

            public Task<ReturnTrip[]> Quote((long Cents, long Fee) price) => Task.FromResult<ReturnTrip[]>([]);

            public Task Refund(long cents, long fee) => Task.CompletedTask;
        }
    }
}
