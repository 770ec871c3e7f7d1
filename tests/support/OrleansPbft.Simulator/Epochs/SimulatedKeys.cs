using System.Buffers.Binary;

namespace OrleansPbft.Simulator.Epochs;

/// <summary>Makes the same keys in every run, and remembers them.</summary>
internal sealed class SimulatedKeys : IDisposable
{
    private readonly Dictionary<PublicKey, KeyPair> _all = [];

    public KeyPair this[PublicKey key] => _all[key];

    /// <summary>Makes a key that lasts as long as the run.</summary>
    public KeyPair Create()
    {
        var key = Numbered(_all.Count + 1);
        _all.Add(key.PublicKey, key);
        return key;
    }

    /// <summary>Makes a key that the caller disposes of.</summary>
    public KeyPair CreateOwned()
    {
        Create();
        return Numbered(_all.Count);
    }

    public void Dispose()
    {
        foreach (var key in _all.Values)
            key.Dispose();
    }

    private static KeyPair Numbered(int number)
    {
        var secret = new byte[KeyPair.SecretBytes];
        BinaryPrimitives.WriteInt32BigEndian(secret.AsSpan(^sizeof(int)), number);
        return KeyPair.FromSecret(secret);
    }
}
