using Orleans.Streams;

namespace OrleansPbft.ReplicatedGrains.Tests;

public sealed partial class MessageUpgradeTests
{
    public interface IAmount
    {
        long Amount { get; init; }
    }

    public interface ICashier : IReplicatedGrain, IGrainWithStringKey
    {
        Task Take(long amount);

        Task Announce(int count);
    }

    public interface IDaybook : IReplicatedGrain, IGrainWithStringKey
    {
        Task<string> Entries();
    }

    public interface IPayer : IReplicatedGrain, IGrainWithStringKey
    {
        Task<Guid> Pay(bool toAll);

        Task<string> Status();
    }

    public sealed record Deposit : IAmount
    {
        public long Amount { get; init; }
    }

    [Alias("Till.Deposit")]
    public sealed record Credit : IAmount
    {
        public long Amount { get; init; }
    }

    public sealed record Euros : IAmount
    {
        public long Amount { get; init; }
    }

    public sealed record Fee(long Amount);

    [Alias("Till.Outer+Inner")]
    public sealed record Nested;

    public sealed record Remittance : IOutboxRequest<Voucher>;

    public sealed record Voucher([property: Id(0)] string Number, [property: Id(1)] byte[] Seal);

    [AllowRead(GrainData.Events)]
    public class Cashier<T> : ReplicatedGrain, ICashier
        where T : class, IAmount, new()
    {
        public Task Take(long amount) =>
            this.GetStreamProvider("any").GetStream<T>("deposits", Key).OnNextAsync(new T { Amount = amount });

        public Task Announce(int count)
        {
            for (var i = 0; i < count; i++)
                Publish(new T { Amount = i });
            return Task.CompletedTask;
        }
    }

    [RetiredEvent("Deposit")]
    public sealed class EuroCashier : Cashier<Euros>;

    [RetiredEvent("OrleansPbft.ReplicatedGrains.Tests.MessageUpgradeTests.Deposit")]
    public sealed class QualifiedEuroCashier : Cashier<Euros>;

    [RetiredEvent("Deposit")]
    public sealed class ForgetfulCashier : Cashier<Deposit>;

    public abstract class DaybookBase : ReplicatedGrain, IDaybook
    {
        private string _entries = "";

        public Task<string> Entries() => Task.FromResult(_entries);

        public Task OnNextAsync(Deposit item, StreamSequenceToken? token) => Enter($"deposit {item.Amount}");

        public Task OnNextAsync(Credit item, StreamSequenceToken? token) => Enter($"credit {item.Amount}");

        public Task OnNextAsync(Euros item, StreamSequenceToken? token) => Enter($"euros {item.Amount}");

        public Task OnNextAsync(Fee item, StreamSequenceToken? token) => Enter($"fee {item.Amount}");

        public Task OnErrorAsync(Exception ex) => Enter("error");

        private Task<string> Enter(string entry) => Task.FromResult(_entries += $"{entry};");
    }

    [ImplicitStreamSubscription("deposits")]
    public sealed class Daybook : DaybookBase, IAsyncObserver<Deposit>, IAsyncObserver<Fee>;

    [ImplicitStreamSubscription("payments")]
    public sealed class MovedDaybook : DaybookBase, IAsyncObserver<Deposit>, IAsyncObserver<Fee>;

    [ImplicitStreamSubscription("deposits")]
    public sealed class CreditDaybook : DaybookBase, IAsyncObserver<Credit>, IAsyncObserver<Fee>;

    [ImplicitStreamSubscription("deposits")]
    public sealed class TwinDaybook : DaybookBase, IAsyncObserver<Credit>, IAsyncObserver<Deposit>;

    [ImplicitStreamSubscription("deposits")]
    public sealed class EuroDaybook : DaybookBase, IAsyncObserver<Euros>, IAsyncObserver<Fee>;

    [ImplicitStreamSubscription("deposits")]
    public sealed class OnlyEuroDaybook : DaybookBase, IAsyncObserver<Euros>;

    [ImplicitStreamSubscription("deposits")]
    public sealed class OnlyFeeDaybook : DaybookBase, IAsyncObserver<Fee>;

    public sealed class Payer : ReplicatedGrain, IPayer
    {
        private string _status = "";

        public Task<Guid> Pay(bool toAll) =>
            Task.FromResult(
                toAll
                    ? Outbox.SendToAll(new Remittance(), OnPaid, TimeSpan.FromHours(1))
                    : Outbox.Send(Outbox.Members[0], new Remittance(), OnPaid, TimeSpan.FromHours(1))
            );

        public Task<string> Status() => Task.FromResult(_status);

        private Task OnPaid(OutboxResult<Voucher> result)
        {
            var answer = result.Error ?? $"{result.Answer?.Number} {Convert.ToHexString(result.Answer?.Seal ?? [])}";
            _status += $"{result.Status} {answer} {string.Join(',', result.Members)}";
            return Task.CompletedTask;
        }
    }

    public sealed class DeafPayer : ReplicatedGrain, IPayer
    {
        private string _status = "";

        public Task<Guid> Pay(bool toAll)
        {
            _status = "unpaid";
            return Task.FromResult(Guid.Empty);
        }

        public Task<string> Status() => Task.FromResult(_status);
    }
}
