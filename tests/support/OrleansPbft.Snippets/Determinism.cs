// The code of docs/guides/determinism.md.
using Microsoft.AspNetCore.Authorization;
using OrleansPbft;

[assembly: TrustedAssembly("FluentValidation")]

namespace Snippets.Determinism;

public sealed record Ticket(Guid Id, DateTime Expires);

public interface ITicketOffice : IReplicatedGrain, IGrainWithStringKey
{
    Task<Ticket> Issue();
}

[Authorize]
public sealed class TicketOffice : ReplicatedGrain, ITicketOffice
{
    public Task<Ticket> Issue() => Task.FromResult(new Ticket(Guid.NewGuid(), DateTime.UtcNow.AddDays(1)));
}

public interface ILabel : IReplicatedGrain, IGrainWithStringKey
{
    Task<string> Format(string text);
}

[Authorize]
public sealed class Label : ReplicatedGrain, ILabel
{
    public Task<string> Format(string text) => Task.FromResult(Composed(text));

    [Trusted] // all members run the same version of ICU, and the text is short
    private static string Composed(string name) => name.Length <= 100 ? name.Normalize() : name;
}
