using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using OrleansPbft.Client;
using OrleansPbft.Simulator.Grains;

namespace OrleansPbft.Simulator.Retries;

internal enum UserKind
{
    /// <summary>Calls with a key of its own.</summary>
    Key,

    /// <summary>A server calls for this user.</summary>
    OfServer,

    /// <summary>Signs each call, and sends it through a relay.</summary>
    Signer,
}

/// <summary>Pays invoices with call ids, does what docs/guides/retries.md says, and keeps books of what it was told.</summary>
internal sealed class RetryingUser(RetryRun run, UserKind kind)
{
    private const string Declined = "declined";

    private readonly string _name = $"{kind}@bank".ToLowerInvariant();
    private readonly ClientId _client = new((UInt128)(int)kind + 1);
    private readonly List<Payment> _books = [];
    private readonly List<Task> _attempts = [];
    private int _invoices;

    private KeyPair Key => field ??= KeyPair.FromSecret(SHA256.HashData(Encoding.UTF8.GetBytes(_name)));

    /// <summary>Gives or withdraws the role that a payment needs, and the right to call for this user.</summary>
    public void SetRights(bool mayPay, bool mayCall)
    {
        string[] roles = mayPay ? ["payer"] : [];
        if (kind == UserKind.Key)
        {
            run.Cluster.Administer(GrainCall.SetRoles($"{_client}", _name, roles));
            return;
        }

        run.Cluster.Administer(GrainCall.SetRoles($"{_client}", $"server-of-{_name}", []));
        if (kind != UserKind.Signer)
        {
            run.Cluster.Administer(GrainCall.AllowUsers($"{_client}", mayCall ? new("bank", roles) : null));
            return;
        }

        run.Cluster.Administer(GrainCall.SetRoles($"{Key.ClientId}", _name, roles, isRelayed: true));
        if (!mayCall)
            run.Cluster.Administer(GrainCall.RemoveRoles($"{_client}"));
    }

    public void SetCoins(int coins) =>
        run.Cluster.Administer(new(nameof(Purse), _name, nameof(IPurse.SetCoins), [HostileCluster.Argument(coins)]));

    public void PayInvoice() => Begin(invoice: ++_invoices, tries: 1);

    /// <summary>Compares the books with the replicas' state. Nothing may be under way.</summary>
    public void CheckBooks()
    {
        _attempts.ForEach(static attempt => attempt.GetAwaiter().GetResult());
        var made = JsonSerializer.Deserialize<List<string>>(
            run.Cluster.Administer(new(nameof(Purse), _name, nameof(IPurse.ListPayments), []))
        )!;
        foreach (var payment in _books)
        {
            var runs = made.Count(payment.Id.Equals);
            run.Require(runs <= 1, $"At most once: {_name} has paid {runs} times with the id {payment.Id}.");
            var truth = runs == 0 ? Declined : $"{made.IndexOf(payment.Id) + 1}";
            if (payment.Outcome is null)
                run.Count(runs == 0 ? RetryWitness.LeftUnknownAndNeverRan : RetryWitness.LeftUnknownAndRan);
            else
                run.Require(
                    payment.Outcome == truth,
                    $"Books: {_name} was told '{payment.Outcome}' of the id {payment.Id}, but the truth is '{truth}'."
                );
        }
    }

    private void Begin(int invoice, int tries)
    {
        var payment = new Payment(invoice, tries, run.Time.Now, run.Cluster.Epoch);
        _books.Add(payment);
        Attempt(payment);
        if (run.Random.Chance(200)) // another process works on the same invoice
            Repeat(payment);
    }

    private void Attempt(Payment payment, string? token = null) => _attempts.Add(AttemptAsync(payment, token));

    /// <summary>Repeats a call in a new process, unless the retention of its id has passed.</summary>
    private void Repeat(Payment payment, string? token = null)
    {
        var left = payment.Began.Plus(run.Retention).Since(run.Time.Now);
        if (left > TimeSpan.Zero && run.Random.Chance(950))
            run.Time.After(run.Random.Pick(0.01, 0.1, 0.5, 1) * left, () => Attempt(payment, token));
    }

    private async Task AttemptAsync(Payment payment, string? token)
    {
        // The guides allow five minutes, and a signer as much as its calls live.
        var maxClockError = kind == UserKind.Signer ? TimeSpan.FromSeconds(59) : TimeSpan.FromMinutes(5);
        var process = new UserProcess(run, _client, run.Random.Pick(-1, -0.5, 0, 0.5, 1) * maxClockError);
        using var key = kind == UserKind.Signer ? Key.ToECDsa() : null;
        var client = kind switch
        {
            UserKind.Key => (IPbftClient)process,
            UserKind.OfServer => new UserClient(process, new(_name, ["payer"])),
            _ => new SigningClient(key!, process),
        };
        var cancellation = new CancellationTokenSource();
        if (run.Random.Chance(300))
            run.Time.After(run.Random.Between(TimeSpan.Zero, TimeSpan.FromSeconds(2)), Interrupt);
        var number = ++payment.Attempts;
        try
        {
            var count = token is null
                ? await client.GetGrain<IPurse>(_name).WithCallId(payment.Id).Pay(payment.Id, cancellation.Token)
                : await ((SigningClient)client).ResendAsync<IPurse, int>(token, cancellation.Token);
            Settle(payment, $"{count}", number);
            await MisuseIdAsync(client, payment);
        }
        catch (Exception) when (process.HasCrashed) // it has learnt nothing, and Interrupt has planned the repetition
        { }
        catch (OperationCanceledException)
        {
            run.Count(RetryWitness.Cancelled);
            Repeat(payment);
        }
        catch (PbftException unknown) when (unknown.MayHaveExecuted)
        {
            run.Require(unknown is not PbftCallIdConflictException, $"Books: {payment.Id} conflicts with itself.");
            run.Count(unknown is PbftCallExpiredException ? RetryWitness.TokensExpired : RetryWitness.Unknown);
            var resent =
                unknown is not PbftCallExpiredException && run.Random.Chance(500)
                    ? (unknown as PbftOutcomeUnknownException)?.Token
                    : null;
            if (resent is not null)
                run.Count(RetryWitness.TokensResent);
            Repeat(payment, resent);
        }
        catch (Exception final)
            when (final is PbftException or InvalidOperationException or UnauthorizedAccessException)
        {
            Settle(payment, Declined, number);
        }

        void Interrupt()
        {
            // Cancelling a delay would continue on the thread pool, so the seed would no longer decide the run.
            if (!process.IsWaiting)
                return;
            if (run.Random.Chance(500))
            {
                cancellation.Cancel();
                return;
            }

            process.HasCrashed = true;
            run.Count(RetryWitness.Crashed);
            Repeat(payment);
        }
    }

    /// <summary>Sometimes gives the id of a payment to another call, which must not run.</summary>
    private async Task MisuseIdAsync(IPbftClient client, Payment payment)
    {
        if (run.Time.Now > payment.Began.Plus(run.Retention) || !run.Random.Chance(100))
            return;
        try
        {
            await client.GetGrain<IPurse>(_name).WithCallId(payment.Id).SetCoins(0);
            run.Require(false, $"At most once: the id {payment.Id} of {_name} has run two calls.");
        }
        catch (PbftException failure) when (failure.MayHaveExecuted)
        {
            run.Count(failure is PbftCallIdConflictException ? RetryWitness.Conflicts : RetryWitness.Unknown);
        }
    }

    private void Settle(Payment payment, string outcome, int attempt)
    {
        if (payment.Outcome is { } earlier)
        {
            run.Require(earlier == outcome, $"Books: {_name} was told '{earlier}' and '{outcome}' of {payment.Id}.");
            run.Count(RetryWitness.SettledByTwoProcesses);
            return;
        }

        payment.Outcome = outcome;
        run.Count(outcome == Declined ? RetryWitness.Declined : RetryWitness.Paid);
        if (attempt > 1)
            run.Count(
                payment.Epoch == run.Cluster.Epoch ? RetryWitness.SettledByRepetition : RetryWitness.SettledInLaterEpoch
            );
        if (outcome != Declined || payment.Tries == 3 || run.IsEnding)
            return;
        run.Count(RetryWitness.AnotherIdAfterDecline);
        Begin(payment.Invoice, payment.Tries + 1);
    }

    /// <summary>One try to pay an invoice. All users have the same ids, which must not matter.</summary>
    private sealed record Payment(int Invoice, int Tries, Instant Began, int Epoch)
    {
        public string Id => $"{Invoice}/{Tries}";

        public int Attempts { get; set; }

        /// <summary>The result, or <see cref="Declined"/>; null while the outcome is unknown.</summary>
        public string? Outcome { get; set; }
    }
}
