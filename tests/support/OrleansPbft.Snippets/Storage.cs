// The code of docs/guides/storage.md.
using Microsoft.AspNetCore.Authorization;
using OrleansPbft;

namespace Snippets.Storage;

public interface IDocument : IReplicatedGrain, IGrainWithStringKey
{
    Task Write(string text);

    [AllowWhenFull]
    Task Clear();
}

[Authorize]
public sealed class Document : ReplicatedGrain, IDocument
{
    private string _text = "";

    public Task Write(string text)
    {
        _text = text;
        return Task.CompletedTask;
    }

    public Task Clear() => Write("");
}
