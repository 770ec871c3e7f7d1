namespace OrleansPbft.Core;

/// <summary>Fetches the state at a checkpoint, chunk by chunk. The donors need not be trusted.</summary>
/// <remarks>
/// <para>It starts from a fork of the local state and turns that into the target. It removes what the target does not
/// have, keeps what has the target's digest, and fetches the rest. Every chunk is verified against the digest that its
/// parent named, up to the checkpoint's own digest.</para> <para>So whatever was fetched is still useful for a later
/// target. Memory is bounded by the local state and the target. Not thread-safe.</para>
/// </remarks>
internal sealed class StateDownload
{
    /// <summary>
    /// A place that differs is fetched as a whole if it has at most this many local leaves, and most of its neighbours
    /// differ too.
    /// </summary>
    private const int ComparedWhole = 64;

    private readonly Digest _configuration;
    private readonly int _sessionWindow;
    private readonly Dictionary<ChunkId, Want> _wants = [];
    private readonly Stack<ChunkId> _ready = []; // may still name chunks that have arrived
    private readonly StateHeader _local; // the target must have the same trees
    private StateHeader? _header;

    /// <summary>
    /// Starts to fetch the state at <paramref name="sequence"/>, whose digest f + 1 replicas vouch for.
    /// </summary>
    /// <param name="sequence">n of the checkpoint.</param>
    /// <param name="digest">The state's digest there.</param>
    /// <param name="local">
    /// The replica's own state. It may go on, and does not change before <see cref="ReplicatedState.Restore"/>.
    /// </param>
    public StateDownload(SequenceNumber sequence, Digest digest, ReplicatedState local)
        : this(
            sequence,
            digest,
            Known(local).Configuration,
            local.Options.SessionWindow,
            local.ComputeHeader(),
            local.ForkTrees()
        ) { }

    private StateDownload(
        SequenceNumber sequence,
        Digest digest,
        Digest configuration,
        int sessionWindow,
        StateHeader local,
        StateTree[] trees
    )
    {
        Sequence = sequence;
        Digest = digest;
        _configuration = configuration;
        _sessionWindow = sessionWindow;
        _local = local;
        Trees = trees;
        Wish(ChunkId.Header, digest);
    }

    /// <summary>n of the target.</summary>
    public SequenceNumber Sequence { get; }

    /// <summary>The target's digest.</summary>
    public Digest Digest { get; }

    /// <summary>True when nothing is missing any more, so that the state can be restored.</summary>
    public bool IsComplete => _wants.Count == 0;

    /// <summary>
    /// How many chunks are known to be missing, including the outstanding ones. Grows as digests arrive.
    /// </summary>
    public int ChunksWanted => _wants.Count;

    /// <summary>
    /// How many chunks are outstanding: a donor was asked for them, and they were neither taken nor given back.
    /// </summary>
    public int ChunksOutstanding { get; private set; }

    /// <summary>How many chunks were taken so far.</summary>
    public long ChunksTaken { get; private set; }

    /// <summary>How many bytes these chunks had.</summary>
    public long BytesTaken { get; private set; }

    /// <summary>
    /// How many subtrees and entries were here already, and so were not fetched. Each is counted at the highest place
    /// where it is equal.
    /// </summary>
    public long SubtreesReused { get; private set; }

    /// <summary>The trees as far as they are fetched, in the order of the header.</summary>
    internal StateTree[] Trees { get; private set; }

    /// <summary>
    /// Gives the next chunk to ask a donor for. Returns false if every missing chunk that is known is outstanding.
    /// </summary>
    public bool TryNextWanted(out ChunkId id)
    {
        while (_ready.TryPop(out id))
        {
            if (!_wants.TryGetValue(id, out var want) || want.IsOutstanding)
                continue;
            _wants[id] = want with { IsOutstanding = true };
            ChunksOutstanding++;
            return true;
        }

        return false;
    }

    /// <summary>Returns true when a chunk is missing, whether it is outstanding or not.</summary>
    public bool Wants(ChunkId id) => _wants.ContainsKey(id);

    /// <summary>
    /// Ends the wait for a chunk, because the donor does not answer: another donor can be asked for it. If it still
    /// comes, it is taken.
    /// </summary>
    public void GiveBack(ChunkId id)
    {
        if (!_wants.TryGetValue(id, out var want) || !want.IsOutstanding)
            return;
        _wants[id] = want with { IsOutstanding = false };
        ChunksOutstanding--;
        _ready.Push(id);
    }

    /// <summary>
    /// Takes a chunk from a donor. Never throws. A bad chunk changes nothing, and can be asked of another donor.
    /// </summary>
    public ChunkOutcome Offer(ChunkId id, ReadOnlyMemory<byte> bytes)
    {
        if (!_wants.TryGetValue(id, out var want))
            return ChunkOutcome.NotWanted;
        if (!(id.IsHeader ? TryTakeHeader(bytes) : TryTake(id, want.Digest, bytes)))
        {
            GiveBack(id);
            return ChunkOutcome.Bad;
        }

        if (want.IsOutstanding)
            ChunksOutstanding--;
        _wants.Remove(id);
        ChunksTaken++;
        BytesTaken += bytes.Length;
        return ChunkOutcome.Accepted;
    }

    /// <summary>
    /// Continues with a newer target. What was fetched and verified is not fetched again if the newer target still has
    /// it.
    /// </summary>
    /// <remarks>
    /// This download is over then. Under load targets keep moving, but each needs less than the one before, so it
    /// converges.
    /// </remarks>
    public StateDownload Retarget(SequenceNumber sequence, Digest digest) =>
        new(
            sequence,
            digest,
            _configuration,
            _sessionWindow,
            _local,
            Array.ConvertAll(Trees, static tree => tree.Fork())
        );

    /// <summary>
    /// Digests everything again, from its bytes. Returns true if this gives the target. Otherwise something was
    /// damaged: everything is compared with the target again, from the header on, so that the damaged parts are
    /// fetched.
    /// </summary>
    internal bool Verify(out StateHeader header)
    {
        header = default;
        if (!IsComplete || _header is not { } target)
            return false;

        Trees = Array.ConvertAll(Trees, static tree => tree.Rehashed());
        header = target.WithRootsOf(Trees);
        if (header.ComputeDigest(_configuration, Sequence) == Digest)
            return true;

        _header = null;
        Wish(ChunkId.Header, Digest);
        return false;
    }

    private static ReplicatedState Known(ReplicatedState local)
    {
        ArgumentNullException.ThrowIfNull(local);
        return local;
    }

    private bool TryTakeHeader(ReadOnlyMemory<byte> bytes)
    {
        if (
            !StateHeader.TryRead(bytes, out var header)
            || header.ComputeDigest(_configuration, Sequence) != Digest
            || !header.HasTreesOf(_local)
        )
            return false;
        _header = header;
        for (var i = 0; i < Trees.Length; i++)
        {
            Trees[i].SetHeader(header.Trees[i].Header.AsSpan());
            Compare(Trees[i].Map, new(i + 1, depth: 0, default, isWhole: Trees[i].Count == 0), header.Trees[i].Root);
        }

        return true;
    }

    private bool TryTake(ChunkId id, in Digest expected, ReadOnlyMemory<byte> bytes)
    {
        if (bytes.IsEmpty)
            return false;
        var map = Trees[id.Tree - 1].Map;
        switch (bytes.Span[0])
        {
            case MerkleNode.InnerTag when id.Depth < MerkleMap.MaxDepth:
                Span<Digest> children = stackalloc Digest[MerkleNode.Fanout];
                if (!StateChunk.TryReadChildren(bytes.Span, expected, children))
                    return false;
                TakeChildren(map, id, children);
                return true;

            case MerkleNode.BucketTag when id.Depth <= MerkleMap.MaxDepth:
                if (!StateChunk.TryReadBucket(bytes.Span, expected, id, out var pairs))
                    return false;
                TakeBucket(map, id, pairs);
                return true;

            case StateChunk.EntriesTag:
                if (!StateChunk.TryReadEntries(bytes, expected, id, _sessionWindow, out var leaves))
                    return false;
                map.Replace(id.Depth, id.Prefix, leaves);
                return true;

            default:
                return false;
        }
    }

    private void TakeChildren(MerkleMap map, ChunkId id, ReadOnlySpan<Digest> children)
    {
        var (present, differing) = (0, 0);
        for (var nibble = 0; nibble < children.Length; nibble++)
        {
            if (children[nibble] == Digest.Zero)
                continue;
            present++;
            var child = id.Child(nibble, isWhole: false);
            if (map.DigestAt(child.Depth, child.Prefix) != children[nibble])
                differing++;
        }

        // Near the leaves, if most of a node differs, little will be equal further down, and comparing digests only
        // costs round trips. Higher up, a difference says little: a few changed entries are enough to make every part
        // of a large state differ.
        var mostDiffer = 2 * differing > present;
        for (var nibble = 0; nibble < children.Length; nibble++)
        {
            var child = id.Child(nibble, id.IsWhole);
            if (!id.IsWhole && mostDiffer && map.CountAt(child.Depth, child.Prefix) <= ComparedWhole)
                child = id.Child(nibble, isWhole: true);
            Compare(map, child, children[nibble]);
        }
    }

    private void TakeBucket(MerkleMap map, ChunkId id, (Digest Key, Digest Value)[] pairs)
    {
        var reused = new List<StateLeaf>();
        foreach (var (key, value) in pairs)
        {
            if (map.Find(key) is { } leaf && leaf.ValueDigest == value)
                reused.Add(leaf);
            else
                Wish(id.Entry(key), value);
        }

        map.Replace(id.Depth, id.Prefix, reused);
        SubtreesReused += reused.Count;
    }

    /// <summary>Decides what to do with a place whose target digest is known: keep it, clear it or fetch it.</summary>
    private void Compare(MerkleMap map, ChunkId id, in Digest target)
    {
        if (map.DigestAt(id.Depth, id.Prefix) == target)
        {
            if (target != Digest.Zero)
                SubtreesReused++;
        }
        else if (target == Digest.Zero)
        {
            map.Replace(id.Depth, id.Prefix, []);
        }
        else
        {
            Wish(id, target);
        }
    }

    private void Wish(ChunkId id, in Digest digest)
    {
        _wants[id] = new(digest, IsOutstanding: false);
        _ready.Push(id);
    }

    private readonly record struct Want(Digest Digest, bool IsOutstanding);
}

/// <summary>What became of a chunk that a donor sent.</summary>
internal enum ChunkOutcome
{
    /// <summary>The chunk was wanted and is verified. It was taken.</summary>
    Accepted,

    /// <summary>
    /// The chunk does not match its digest, so the donor is faulty. It is wanted again, from another donor.
    /// </summary>
    Bad,

    /// <summary>
    /// The chunk is not wanted, or no longer. It was not verified, so this says nothing about its sender.
    /// </summary>
    NotWanted,
}
